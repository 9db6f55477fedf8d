public import ApusObservability
public import ApusResilience

/// One call in a batch: its input, and the context that a non-batch handler would read from task-local values.
public struct RPCCall<Input: Sendable>: Sendable {
    public let input: Input
    /// The caller's verified SPIFFE ID; nil outside the service mesh. See `CallingWorkload.id`.
    public let caller = CallingWorkload.id
    /// The user or program that made the call. Use this in a batch handler, where `Caller.current` is anonymous.
    public let principal: Caller = .current
    /// The priority that the caller sent.
    public let priority = RequestPriority.current
    /// The span of the call; nil if it has none.
    public let trace = TraceContext.active
    /// The time at which the caller stops waiting; nil if there is none.
    public let deadline = Deadline.current

    /// Creates a call with the context of the current task.
    public init(_ input: Input) { self.input = input }
}
