import ApusHTTP
import NIOCore

/// The receiver of one response: an HTTP/1.1 connection, an HTTP/2 stream, or a `DetachedRequest`, which discards it.
protocol Downstream: AnyObject {
    /// Whether more of the response can be sent. `Request.clientTakesMoreAgain` is called when it becomes true.
    var isWritable: Bool { get }

    func sendContinue()
    func sendHead(_ head: ResponseHead, of request: Request, isOwn: Bool)
    func send(_ chunk: ByteBuffer)
    func flush()
    func sendEnd(_ trailers: Trailers?)
    /// Aborts the response so that the client cannot mistake it for complete.
    func truncate(_ code: HTTP2ErrorCode)

    /// Called when the upstream side may have room for more of the request body, so that paused reading can resume.
    func requestTakesMore()
    /// Called when the deadline `Request.due` may have moved earlier. A postponed deadline needs no call, because the
    /// deadline is read again when the current timer fires.
    func dueChanged(_ due: NIODeadline)
}
