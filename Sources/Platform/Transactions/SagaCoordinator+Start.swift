import ApusPrimitives
public import ApusSQL

extension SagaCoordinator {
    /// Creates a saga in the caller's transaction: it exists if and only if that commits. Call `wake` afterwards.
    ///
    /// - Throws: `SQLError.Code.uniqueViolation` when there is a saga with this id, or what encoding the state throws.
    public func enqueue<State>(
        _ saga: Saga<State>, id: String, state: State, in connection: any SQLConnection
    ) throws {
        try SagaStore.insert(record(of: saga, id: id, state: state), in: connection)
        traces.remember(id)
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

    /// Creates a saga in a transaction of its own.
    ///
    /// - Throws: as `enqueue`.
    public func start<State>(_ saga: Saga<State>, id: String, state: State) async throws {
        _ = try await start(saga, id: id, state: state) { _ in Never?.none }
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
        let record = try record(of: saga, id: id, state: state)
        let begun = begin(record, fixedState: saga.hasFixedState ? state : nil)
        let session = begun == nil ? nil : active.withLock { $0.admit(id) }
        let claimed = session == nil ? nil : begun
        var isCreated = false
        let isRemembered = traces.remember(id)
        defer {
            if isRemembered, !isCreated { traces.forget(id) }
            if let session {
                active.withLock { $0.hand(over: isCreated ? claimed : nil, id, of: session) }
                announceNews()
            } else if isCreated {
                wake()
            }
        }
        let reason = try await store.database.transaction { [self] connection -> Reason? in
            if let reason = try body(connection) { return reason }
            if let claimed {
                try store.insert(claimed, until: clock.now() + claimMilliseconds, in: connection)
            } else {
                try SagaStore.insert(record, in: connection)
            }
            return nil
        }
        isCreated = reason == nil
        return reason
    }

    private func record<State>(of saga: Saga<State>, id: String, state: State) throws -> SagaRecord {
        SagaRecord(
            id: id, name: saga.name,
            steps: saga.records,
            state: try SagaState.encode(state), createdAt: clock.wall())
    }

    /// Nil unless a saga with these steps is registered.
    private func begin(_ record: SagaRecord, fixedState: (any Sendable)?) -> ClaimedSaga? {
        var machine = machine(for: record, plans: definitions.withLock { $0[record.name]?.plans } ?? [:])
        var random = SystemRandomNumberGenerator()
        guard case .save(let revision, .kept) = machine.step(.claimed(), at: clock.now(), using: &random).first else {
            return nil
        }
        return ClaimedSaga(
            record: machine.record, fencingToken: 1,
            begun: .init(machine: machine, revision: revision, fixedState: fixedState))
    }
}
