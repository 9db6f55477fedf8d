import ApusObservability
import ApusPrimitives
public import ApusSQL

extension SagaCoordinator {
    /// Creates a saga in the caller's transaction, so that both commit or neither does.
    ///
    /// After the transaction commits, call `wake` so that the saga does not have to wait for the next poll.
    ///
    /// - Throws: `SQLError.Code.uniqueViolation` when there is a saga with this id, `SagaError.Code.tooLarge`, or what
    ///   encoding the state throws.
    public func enqueue<State>(
        _ saga: Saga<State>, id: String, state: State, in connection: any SQLConnection
    ) throws {
        let row = try store.newRow(record(of: saga, id: id, state: state), isClaimed: false)
        if let rejection = rejection(ofStateBytes: row.state.utf8.count) { throw rejection }
        // The caller expects a duplicate ID to throw here. So do not use `store.insert`: on PostgreSQL, its error would
        // only be thrown by a later statement or by the commit.
        try connection.execute(store.insertion(of: row))
        traces.remember(id, startedIn: SagaTraces.active)
    }

    /// Checks for new sagas now instead of at the next poll.
    public func wake() { queue.wake() }

    /// Creates a saga. Concurrent calls are batched into one statement.
    ///
    /// - Throws: `SQLError.Code.uniqueViolation` if a saga with this ID exists; `SagaError`: `tooLarge` or
    ///   `overloaded`; or the error from encoding the state.
    public func start<State>(_ saga: Saga<State>, id: String, state: State) async throws {
        _ = try await create(saga, id: id, state: state) { row -> Never? in
            try await starts(row)
            return nil
        }
    }

    /// Runs `body` and creates a saga in one transaction.
    ///
    /// If this coordinator has room to run the saga immediately, the same transaction also claims it and begins its
    /// first step, which saves two commits.
    ///
    /// - Parameter body: makes the caller's own writes. It returns nil to create the saga, or a reason not to create
    ///   it. Its writes are committed in both cases.
    /// - Returns: what `body` returned.
    /// - Throws: the errors of `start(_:id:state:)`, or the error of `body`.
    public func start<State, Reason: Sendable>(
        _ saga: Saga<State>, id: String, state: State,
        unless body: @escaping @Sendable (any SQLConnection) throws -> Reason?
    ) async throws -> Reason? {
        try await create(saga, id: id, state: state) { row in
            try await store.database.transaction { [self] connection -> Reason? in
                if let reason = try body(connection) { return reason }
                try store.insert([row], in: connection)
                return nil
            }
        }
    }

    /// Creates a saga, but lets the caller write it to the database.
    ///
    /// - Parameter commit: must execute and commit the INSERT statement that `insertion()` returns, and then return
    ///   nil. If `commit` decides not to create the saga, it must return a `Reason` instead, which this method returns.
    package func start<State, Reason>(
        _ saga: Saga<State>, id: String, state: State,
        committing commit: (_ insertion: @escaping @Sendable () -> SQLQuery) async throws -> Reason?
    ) async throws -> Reason? {
        try await create(saga, id: id, state: state) { row in
            try await commit { [store] in store.insertion(of: row) }
        }
    }

    private enum Start {
        /// The saga skips the queue. It runs as soon as its row is committed, without waiting for a poll to find it.
        case admitted(ClaimedSaga, RunClaim, session: Int)
        case queued(hasTrace: Bool)
    }

    /// Creates a saga, and calls `commit` to insert the saga's row into the database.
    ///
    /// - Returns: the result of `commit`, which must be nil if the row was inserted, or else the reason why it was not.
    func create<State, Reason>(
        _ saga: Saga<State>, id: String, state: State, commit: (SagaStore.NewRow) async throws -> Reason?
    ) async throws -> Reason? {
        let (start, row) = try prepare(saga, id: id, state: state)
        var isCreated = false
        defer { finish(start, of: row, isCreated: isCreated) }
        try beginStart(ofStateBytes: row.state.utf8.count)
        defer { endStart(ofStateBytes: row.state.utf8.count) }
        do {
            let reason = try await commit(row)
            isCreated = reason == nil
            return reason
        } catch let error as SQLError where error.code == .outcomeUnknown {
            queue.doubt()
            throw error
        }
    }

    @inline(never)
    private func prepare<State>(_ saga: Saga<State>, id: String, state: State) throws -> (Start, SagaStore.NewRow) {
        let record = try record(of: saga, id: id, state: state)
        let trace = SagaTraces.active
        if let claimed = begin(record, fixedState: saga.hasFixedState ? state : nil, trace: trace) {
            let row = try store.newRow(claimed.begun?.machine.recordToSave ?? record, isClaimed: true)
            let run = RunCandidate(
                id: id, lane: RunLane(name: saga.name), dueAt: record.createdAt, bytes: record.state.count)
            if let (claim, session) = queue.admit(run, state: record.state) {
                return (.admitted(claimed, claim, session: session), row)
            }
        }
        let row = try store.newRow(record, isClaimed: false)
        return (.queued(hasTrace: traces.remember(id, startedIn: trace)), row)
    }

    @inline(never)
    private func finish(_ start: Start, of row: SagaStore.NewRow, isCreated: Bool) {
        switch start {
        case .admitted(let saga, let claim, let session):
            if isCreated {
                saga.progress.saved(saga.record)
                progress.withLock { $0[row.id] = saga.progress }
            }
            guard !queue.hand(over: claim, work: isCreated ? work(for: saga) : nil, of: session) else { return }
            if isCreated { progress.withLock { $0[row.id] = nil } }
            changeCapacity { _ in }
        case .queued(let hasTrace):
            if isCreated { queue.announce(RunLane(name: row.name), dueAt: row.createdAt) }
            if !isCreated, hasTrace { traces.forget(row.id) }
        }
    }

    private func record<State>(of saga: Saga<State>, id: String, state: State) throws -> SagaRecord {
        SagaRecord(
            id: id, name: saga.name,
            steps: saga.records,
            state: try saga.encodeFixedState?(state) ?? SagaState.encode(state), createdAt: clock.wall())
    }

    /// Prepares a new saga in memory, so that this coordinator can run it immediately. Returns nil if the saga must be
    /// queued instead, for example because it begins with a wait.
    private func begin(_ record: SagaRecord, fixedState: (any Sendable)?, trace: TraceContext?) -> ClaimedSaga? {
        guard let definition = definitions.withLock({ $0[record.name] }) else { return nil }
        var machine = machine(for: record, of: definition)
        var random = SystemRandomNumberGenerator()
        guard case .save(let revision, .kept) = machine.step(.claimed(), at: clock.now(), using: &random).first else {
            return nil
        }
        return ClaimedSaga(
            record: machine.record, fencingToken: 1,
            begun: .init(machine: machine, revision: revision, fixedState: fixedState, trace: trace))
    }
}
