import ApusHTTP
import NIOCore

/// Where the response to one request goes: an HTTP/1.1 connection, an HTTP/2 stream, or nowhere.
protocol Downstream: AnyObject {
    /// Whether more of the response can be sent; `Request.clientTakesMoreAgain` tells when it can again.
    var isWritable: Bool { get }

    func sendContinue()
    func sendHead(_ head: ResponseHead, of request: Request, isOwn: Bool)
    func send(_ piece: ByteBuffer)
    func flush()
    func sendEnd(_ trailers: Trailers?)
    /// Ends the response so that the client cannot take it for complete.
    func truncate(_ code: HTTP2ErrorCode)

    /// `Request.holdsBody` may have become false.
    func requestTakesMore()
    /// `Request.due` may be earlier than before. A later one is noticed when the earlier one has come.
    func dueChanged(_ due: NIODeadline)
}
