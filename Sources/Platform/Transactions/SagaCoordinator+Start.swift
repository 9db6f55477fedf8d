import ApusObservability
import ApusPrimitives
public import ApusSQL

extension SagaCoordinator {
    /// Creates a saga in the caller's transaction: it exists if and only if that commits. Call `wake` afterwards.
    ///
    /// - Throws: `SQLError.Code.uniqueViolation` when there is a saga with this id, or what encoding the state throws.
    public func enqueue<State>(
        _ saga: Saga<State>, id: String, state: State, in connection: any SQLConnection
    ) throws {
        let row = try store.newRow(record(of: saga, id: id, state: state), isClaimed: false)
        // Not deferred like `insert`: the caller's body expects the error here.
        try connection.execute(store.insertion(of: row, due: row.createdAt))
        traces.remember(id, startedIn: SagaTraces.active)
    }

    /// Checks for new sagas now instead of at the next poll.
    public func wake() {
        active.withLock { $0.wantsLook = true }
        announceNews()
    }

    @available(*, deprecated, renamed: "wake()")
    public func wake(_ id: String) {
        wake()
    }

    /// Creates a saga, in one statement with all others that are being created.
    ///
    /// - Throws: as `enqueue`.
    public func start<State>(_ saga: Saga<State>, id: String, state: State) async throws {
        _ = try await create(saga, id: id, state: state) { row -> Never? in
            try await starts(row)
            return nil
        }
    }

    /// Runs `body` and creates a saga in one transaction. If nothing waits for this coordinator, the same commit claims the saga
    /// and begins its first step, which spares it two more.
    ///
    /// - Parameter body: the caller's own writes. It returns nil, or a reason to commit them without a saga.
    /// - Returns: what `body` returned.
    /// - Throws: as `enqueue`, or what `body` throws.
    public func start<State, Reason: Sendable>(
        _ saga: Saga<State>, id: String, state: State,
        unless body: @escaping @Sendable (any SQLConnection) throws -> Reason?
    ) async throws -> Reason? {
        try await create(saga, id: id, state: state) { row in
            try await store.database.transaction { [self] connection -> Reason? in
                if let reason = try body(connection) { return reason }
                try insert([row], in: connection)
                return nil
            }
        }
    }

    /// Prepares a saga, and runs it from memory once `commit` has inserted its row and returned nil.
    func create<State, Reason>(
        _ saga: Saga<State>, id: String, state: State, commit: (SagaStore.NewRow) async throws -> Reason?
    ) async throws -> Reason? {
        let record = try record(of: saga, id: id, state: state)
        let trace = SagaTraces.active
        var isCreated = false
        if let claimed = begin(record, fixedState: saga.hasFixedState ? state : nil, trace: trace),
            let session = active.withLock({ $0.admit(claimed) })
        {
            defer {
                if active.withLock({ $0.hand(over: claimed, isCreated: isCreated, of: session) }) { announceNews() }
            }
            let stored = claimed.begun?.machine.recordToSave ?? record
            let reason = try await commit(store.newRow(stored, isClaimed: true))
            isCreated = reason == nil
            if isCreated { claimed.progress.saved(claimed.record) }
            return reason
        }
        let isRemembered = traces.remember(id, startedIn: trace)
        defer {
            if isCreated { wake() } else if isRemembered { traces.forget(id) }
        }
        let reason = try await commit(store.newRow(record, isClaimed: false))
        isCreated = reason == nil
        return reason
    }

    func insert(_ rows: [SagaStore.NewRow], in connection: any SQLConnection) throws {
        try store.insert(rows, claimedFor: settings.claimTTL, in: connection)
    }

    private func record<State>(of saga: Saga<State>, id: String, state: State) throws -> SagaRecord {
        SagaRecord(
            id: id, name: saga.name,
            steps: saga.records,
            state: try saga.encodeFixedState?(state) ?? SagaState.encode(state), createdAt: clock.wall())
    }

    /// Nil unless a saga with these steps is registered.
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
