import ApusPrimitives
public import ApusSQL
import Logging

/// Signals and operator actions. These methods work on any coordinator of the database, even one that is not running.
extension SagaCoordinator {
    /// The largest payload of a signal, in bytes of JSON.
    package static let maxSignalBytes = 64 * 1024

    /// Sends a signal to a saga. The signal is on disk when this returns, and is kept until a step consumes it.
    ///
    /// - Returns: false if the saga has already received this signal. The earlier payload is then kept. But if the saga
    ///   is stuck because it cannot decode that payload, the new one replaces it, and the result is true.
    /// - Throws: `SagaError`: `notFound`; `wrongPhase` if the saga no longer waits for the signal; `invalidArgument`
    ///   for a payload above `maxSignalBytes`. Or `SQLError`.
    @discardableResult
    public func send<Payload>(_ signal: SagaSignal<Payload>, _ payload: Payload, to id: String) async throws -> Bool {
        let json = try SagaState.encode(payload)
        guard json.count <= Self.maxSignalBytes else {
            throw SagaError(
                .invalidArgument, "the signal \(signal.name) has \(json.count) bytes, at most \(Self.maxSignalBytes)")
        }
        let isNew = try await store.insert(signal: signal.name, json, for: id, at: clock.now())
        wake()
        return isNew
    }

    /// Calls `observer` when this coordinator marks a step as overdue. A step is overdue if its compensation (or its
    /// confirm or cancel operation) is still unfinished after `Settings.overdueAfter`.
    ///
    /// The observer is called at most once per step, after the mark is saved. It must not block.
    public func onOverdue(_ observer: @escaping @Sendable (SagaStatus, SagaStepStatus) -> Void) {
        observers.withLock { $0.append(Observer(overdue: observer)) }
    }

    /// Returns the sagas with an overdue step, oldest first.
    ///
    /// - Parameter limit: 1 to 1,000; other values are clamped.
    public func overdue(limit: Int) async throws -> [SagaStatus] {
        try await store.overdue(limit: min(max(limit, 1), 1_000), known: Set(names), at: clock.now())
    }

    /// Immediately retries a step's compensation, or its cancel or confirm operation. Ignores backoff and retry budget.
    ///
    /// - Parameters:
    ///   - step: the name of the step, as the status shows it.
    ///   - person: the operator's name. Like `reason`, it has 1 to 500 characters, and is stored and logged.
    /// - Throws: `SQLError` or `SagaError`. The `SagaError` code is `notFound` for an unknown saga or step, and
    ///   `invalidArgument` for an invalid `person` or `reason`. It is `wrongPhase` if the saga is stuck, or if the step
    ///   is not being compensated, cancelled or confirmed.
    public func retry(step: String, of id: String, by person: String, reason: String) async throws {
        try await intervene(.retried, step: step, of: id, by: person, reason: reason) { _ in }
    }

    /// Records that an operator has completed a failing operation (compensation, cancel or confirm) by hand. The
    /// operation is not attempted again, and the saga continues. An attempt in flight may still take effect.
    ///
    /// - Parameters:
    ///   - step: the name of the step, as the status shows it.
    ///   - person: the operator's name. Like `reason`, it has 1 to 500 characters, and is stored and logged.
    ///   - body: the caller's own writes, in the same transaction.
    /// - Throws: the errors of `retry(step:of:by:reason:)`, or the error of `body`.
    public func resolve(
        step: String, of id: String, by person: String, reason: String,
        with body: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws {
        try await intervene(.resolved, step: step, of: id, by: person, reason: reason, body)
    }

    /// Registers a closure that runs whenever an operator marks a step as done through this coordinator, with `resolve`
    /// or in the console. The closure runs in the same transaction.
    ///
    /// Use it to make the changes to the coordinator's database that the step itself would have made. If `writes`
    /// throws, the step is not resolved.
    public func onResolve(
        _ writes: @escaping @Sendable (_ step: String, _ sagaID: String, any SQLConnection) throws -> Void
    ) {
        observers.withLock { $0.append(Observer(resolved: writes)) }
    }

    private func intervene(
        _ kind: SagaIntervention.Kind, step: String, of id: String, by person: String, reason: String,
        _ body: @escaping @Sendable (any SQLConnection) throws -> Void
    ) async throws {
        try SagaStepRecord.Intervention.validate(person: person, reason: reason)
        let intervention = SagaStepRecord.Intervention(kind: kind, by: person, reason: reason, at: clock.now())
        let name = try await store.database.transaction { [self] connection in
            var record = try SagaStore.record(id, in: connection)
            try record.apply(intervention, to: step)
            try SagaStore.forceSave(record, at: intervention.at, in: connection)
            if kind == .resolved { try resolved(step, of: id, in: connection) }
            try body(connection)
            return record.name
        }
        let action = RunAction(kind == .retried ? .retry : .resolve, step: step)
        intervened(RunIntervention(action: action, by: person, reason: reason, at: intervention.at), in: id, of: name)
    }

    func resolved(_ step: String, of id: String, in connection: any SQLConnection) throws {
        for observer in observers.withLock({ $0 }) { try observer.resolved?(step, id, connection) }
    }

    func intervened(_ intervention: RunIntervention, in id: String, of name: String) {
        let kind: RunAction.Kind = intervention.action.kind
        let step: String = intervention.action.step ?? ""
        metrics.intervened(name, step: step, kind: kind)
        logger.warning(
            "a saga\(step.isEmpty ? "" : " step") was \(kind.pastTense) by hand",
            metadata: [
                "saga": "\(name)", "saga_id": "\(id)", "step": "\(step)", "by": "\(intervention.by)",
                "reason": "\(intervention.reason)",
            ])
        wake()
    }
}
