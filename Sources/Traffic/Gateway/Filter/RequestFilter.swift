import NIOCore

/// Sees the requests of a route before they are forwarded. Called on the request's event loop.
protocol RequestFilter {
    func inspect(_ request: Request) -> Verdict
}

enum Verdict {
    /// On to the next filter, or to the service.
    case pass
    case answer(OwnResponse)
    /// The filter calls `Request.resume`, within `stallTimeout`. The body waits meanwhile.
    case later
}

/// Follows one request, and may change its response. A response passes the observers in the reverse of the order in
/// which they were added.
protocol ExchangeObserver: AnyObject {
    /// Whether a forwarded request has to go on if its client leaves now.
    var outlivesClient: Bool { get }

    func requestContinued(_ piece: ByteBuffer)
    /// A forwarded request is complete, with or without a body.
    func requestEnded()
    /// Called for the gateway's own responses too.
    func responseBegan(_ response: inout Response)
    /// The piece may be changed or emptied after `Response.forgetLength`. Not called for the bytes of a tunnel.
    func responseContinued(_ piece: inout ByteBuffer)
    /// The body is complete.
    /// - Returns: bytes to end it with.
    func responseEnding() -> ByteBuffer?
    /// Called once, last. The status is 499 if the client left.
    func finished(status: Int, isComplete: Bool)
}

extension ExchangeObserver {
    var outlivesClient: Bool { false }

    func requestContinued(_ piece: ByteBuffer) {}
    func requestEnded() {}
    func responseBegan(_ response: inout Response) {}
    func responseContinued(_ piece: inout ByteBuffer) {}
    func responseEnding() -> ByteBuffer? { nil }
    func finished(status: Int, isComplete: Bool) {}
}
