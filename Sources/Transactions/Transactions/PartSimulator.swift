/// Observes the steps, handlers and jobs of an application in a simulation, and cancels its sagas.
package protocol PartSimulator: AnyObject, Sendable {
    /// Registers a part by its name, such as "the job 'purge'".
    func declare(_ part: String)

    /// Runs the code of a part.
    ///
    /// - Parameter subject: the saga, event or run that it works on; nil if it works for its caller.
    /// - Throws: the error of `body`; `SagaAbort` for a step that may be cancelled.
    func run<Value>(_ part: String, as role: PartRole, for subject: String?, _ body: () async throws -> Value)
        async throws -> Value
}

/// Determines what a `PartSimulator` may do to a part.
package enum PartRole: Sendable {
    /// The handler of a call or an event. Faults are injected into its message, not into the handler.
    case handler
    /// A job, a compensation, or a step at which the saga cannot be cancelled.
    case work
    /// A step before which the saga can be cancelled, and also during which, if the step has a compensation.
    case cancellableStep(hasCompensation: Bool)
}
