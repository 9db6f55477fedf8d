/// A hook that lets a test simulation observe saga steps, handlers and jobs, and cancel sagas.
package protocol PartSimulator: AnyObject, Sendable {
    /// Registers a saga step, handler or job under a descriptive name, such as "the job 'purge'".
    func declare(_ part: String)

    /// Runs `body`, which is the code of the step, handler or job that was declared under the name `part`.
    ///
    /// - Parameter subject: identifies the saga, event or run that `body` works on; nil for the handler of a call.
    /// - Throws: the error of `body`, or `SagaAbort` if the simulation cancels the saga at a `cancellableStep`.
    func run<Value>(_ part: String, as role: PartRole, for subject: String?, _ body: () async throws -> Value)
        async throws -> Value
}

/// Determines which faults a `PartSimulator` may inject into a saga step, handler or job.
package enum PartRole: Sendable {
    /// The handler of a call or an event. A simulation may lose or duplicate the delivery, but never fails the handler.
    case handler
    /// Work that the simulation does not cancel: jobs, compensations, and the saga steps that cannot be cancelled.
    case work
    /// A cancellable saga step. The simulation may cancel the saga before the step. If the step has a compensation, the
    /// saga may also be cancelled during the step.
    case cancellableStep(hasCompensation: Bool)
}
