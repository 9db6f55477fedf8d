/// Observes the start and the end of each call of a server. Both methods run on the event loop, and must not block.
public protocol GRPCServerMiddleware: Sendable {
    /// Called when a call arrives. It may change `head`, for example to shorten the deadline or set the trace.
    ///
    /// - Throws: an error that fails the call without running its handler.
    func began(_ head: inout GRPCRequestHead) throws
    /// Called when the call has ended for any reason, once for each `began` that did not throw.
    func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome)
}

/// How a call ended.
public struct GRPCOutcome: Sendable {
    /// The status, which is `.cancelled` if the caller cancelled or disconnected.
    public let code: GRPCCode
    /// The time from the request headers to the status.
    public let duration: Duration
    /// The error of a failed call, which may have more detail than the caller received.
    public let error: GRPCError?
}

extension GRPCServerMiddleware {
    public func began(_ head: inout GRPCRequestHead) throws {}
    public func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome) {}
}
