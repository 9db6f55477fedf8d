import ApusObservability
public import ApusResilience

/// Observes the start and the end of each call of a client. A call that is retried is still observed only once.
public protocol GRPCClientInterceptor: Sendable {
    /// Called before the call is sent. It may change `head`, for example to add metadata or shorten the deadline.
    ///
    /// - Throws: an error that fails the call without sending it.
    func began(_ head: inout GRPCCallHead) throws
    /// Called when the call has ended, once for each `began` that did not throw.
    func ended(_ head: GRPCCallHead, _ outcome: GRPCOutcome)
}

/// The method, metadata and options of an outgoing call.
public struct GRPCCallHead: Sendable {
    /// The full name of the method, in the form "package.Service/Method".
    public let path: String
    public var metadata: GRPCMetadata
    public var deadline: Deadline?
    public var waitForReady: Bool
    /// The key by which `Balancing.consistentHash` chooses a server; see `GRPCCallOptions.routingKey`.
    public var routingKey: String?
    var compresses: Bool
    var trace: TraceContext?
}

extension GRPCClientInterceptor {
    public func began(_ head: inout GRPCCallHead) throws {}
    public func ended(_ head: GRPCCallHead, _ outcome: GRPCOutcome) {}
}
