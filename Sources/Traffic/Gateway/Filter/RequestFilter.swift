import NIOCore

/// Inspects the requests of a route before they are forwarded. Called on the request's event loop.
protocol RequestFilter {
    func inspect(_ request: Request) -> Verdict
}

enum Verdict {
    /// Continues with the next filter, or forwards to the service.
    case pass
    case reply(LocalReply)
    /// Defers the decision. The filter must call `Request.resume` within `stallTimeout`, and the request body is
    /// buffered until then.
    case later
}

/// Receives the events of one request, and may change its response. Observers see a response in reverse order, so the
/// observer that was added last sees it first.
protocol ExchangeObserver: AnyObject {
    /// Whether this observer still needs the response if the client disconnects now.
    var outlivesClient: Bool { get }

    func requestContinued(_ chunk: ByteBuffer)
    /// Called when the whole request has arrived and is being forwarded, even if it has no body.
    func requestEnded()
    /// Called with the response head, also for local replies.
    func responseBegan(_ response: inout Response)
    /// Called for each body chunk, except in a tunnel. An observer that changes the chunks must call
    /// `Response.forgetLength` in `responseBegan`.
    func responseContinued(_ chunk: inout ByteBuffer)
    /// Called when the body is complete. Returns bytes to append to it.
    func responseEnding() -> ByteBuffer?
    /// Called exactly once, after all other methods. The status is 499 if the client disconnected.
    func finished(status: Int, isComplete: Bool)
}

extension ExchangeObserver {
    var outlivesClient: Bool { false }

    func requestContinued(_ chunk: ByteBuffer) {}
    func requestEnded() {}
    func responseBegan(_ response: inout Response) {}
    func responseContinued(_ chunk: inout ByteBuffer) {}
    func responseEnding() -> ByteBuffer? { nil }
    func finished(status: Int, isComplete: Bool) {}
}
