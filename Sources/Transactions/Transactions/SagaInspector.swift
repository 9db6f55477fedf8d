import ApusChannels
public import ApusSQL

/// Lets tools read the status of stored sagas without having their definitions. An inspector never runs a saga: its
/// `retry` method only reschedules pending retries, which a coordinator then runs.
///
/// Unlike a `SagaCoordinator`, an inspector does not report a saga as stuck just because its definition is missing.
public struct SagaInspector: Sendable {
    private let store: SagaStore
    private var known: Set<String>?

    /// - Parameter database: must have `SagaCoordinator.migrations` applied; otherwise every method throws `SQLError`.
    public init(database: any SQLDatabase) {
        // The coordinator never runs, so it needs no name.
        store = SagaCoordinator(database: database, owner: "").store
    }

    /// Creates an inspector that knows which saga names are registered with `coordinator`. A saga with any other name
    /// is reported as stuck once it has been due to run for `SagaStore.stuckAfterMilliseconds`.
    package init(_ coordinator: SagaCoordinator) {
        store = coordinator.store
        known = Set(coordinator.names)
    }

    /// Returns the newest sagas first.
    ///
    /// - Parameters:
    ///   - unfinishedOnly: omits the sagas that have succeeded or are compensated.
    ///   - limit: 1 to 1,000; other values are clamped.
    public func list(unfinishedOnly: Bool, limit: Int) async throws -> [SagaStatus] {
        try await store.recent(limit: limit, unfinishedOnly: unfinishedOnly, known: known, at: store.clock.now())
    }

    /// Returns nil if there is no such saga, or if it was purged.
    public func status(of id: String) async throws -> SagaStatus? {
        try await store.status(of: id, known: known, at: store.clock.now())
    }

    /// Makes all pending retries of a saga due now, regardless of their backoff and the retry budget.
    ///
    /// A coordinator makes the attempts at its next poll. Timers and waits for signals are not shortened.
    ///
    /// - Parameter person: the operator. Like `reason`, it has 1 to 500 characters, and is stored with the steps.
    /// - Throws: `SagaError`: `notFound`; `wrongPhase` if the saga is stuck or is not waiting for a retry;
    ///   `invalidArgument`. Or `SQLError`.
    public func retry(_ id: String, by person: String, reason: String) async throws {
        try SagaStepRecord.Intervention.validate(person: person, reason: reason)
        try await store.database.transaction { [clock = store.clock] connection in
            try clock.follow(SagaStore.table.clockTable, in: connection)
            let now = clock.now()
            var record = try SagaStore.record(id, in: connection)
            try record.retryWaitingSteps(.init(kind: .retried, by: person, reason: reason, at: now))
            try SagaStore.forceSave(record, at: now, in: connection)
        }
    }
}
