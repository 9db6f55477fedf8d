/// A hook that lets a test simulation observe saga steps, handlers and jobs, and cancel sagas.
package protocol PartSimulator: AnyObject, Sendable {
    /// Registers a saga step, handler or job under a descriptive name, such as "the job 'purge'".
    func declare(_ part: String)

    /// Registers the rate of a job or workflow, so that the simulation can skip the waits for it.
    func declare(_ rate: RunRate, of kind: String, in component: String)

    /// Runs `body`, which is the code of the step, handler or job that was declared under the name `part`.
    ///
    /// - Parameters:
    ///   - role: determines which faults the simulation may inject.
    ///   - subject: the ID of the saga, event or job execution that `body` works on; nil for an RPC handler.
    /// - Throws: the error of `body`, or `SagaAbort` if the simulation decides to cancel the saga.
    func run<Value>(_ part: String, as role: PartRole, for subject: String?, _ body: () async throws -> Value)
        async throws -> Value
}

/// Determines which faults a `PartSimulator` may inject into a saga step, handler or job.
package enum PartRole: Sendable {
    /// The handler of a call or an event. A simulation may lose or duplicate the delivery, but never fails the handler.
    case handler
    /// Work during which the simulation injects no cancellation: jobs, compensations, and steps that are not
    /// cancellable.
    case work
    /// A saga step at which the simulation may cancel the saga. The cancellation can come just before the step starts.
    /// If the step can be undone (`hasCompensation`), the cancellation can also come while the step runs.
    case cancellableStep(hasCompensation: Bool)
}
