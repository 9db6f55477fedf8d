import ApusHTTP
import HTTPTypes
import Hummingbird
import NIOCore

/// A fully received request that goes from the event loop straight to its handler, not via Hummingbird's request loop.
// Safe: `completion` is called only on the event loop of `channel`.
final class DirectRequest: @unchecked Sendable {
    let head: HTTPRequest
    let body: ByteBuffer
    let arrival: RequestArrival
    let channel: any Channel
    let control: ConnectionControl
    let peer: MutualPeer?
    private let completion: (DirectReply) -> Void

    init(
        _ head: HTTPRequest, body: ByteBuffer, arrival: RequestArrival, on channel: any Channel,
        control: ConnectionControl, peer: MutualPeer?, completion: @escaping (DirectReply) -> Void
    ) {
        self.head = head
        self.body = body
        var arrival: RequestArrival = arrival
        arrival.isDirect = true
        self.arrival = arrival
        self.channel = channel
        self.control = control
        self.peer = peer
        self.completion = completion
    }

    /// Passes the reply to the connection, on its event loop.
    func complete(with reply: DirectReply) { channel.eventLoop.execute { self.completion(reply) } }
}

enum DirectReply: Sendable {
    /// A short response, which is collected and then written whole.
    case whole(HTTPResponse, body: ByteBuffer?, trailers: HTTPFields?)
    /// A response of large or unknown length, which the connection's task writes with back-pressure.
    indirect case stream(Response)
    /// Producing the response body threw an error, so the connection or the stream must be closed.
    case broken

    static let maxBodyBytes = 64 << 10
    /// The head that makes Hummingbird's request loop write a `stream`. The connection itself knows whether the request
    /// was a HEAD, and whether to close.
    static let standIn: HTTPRequest = HTTPRequest(method: .get, scheme: nil, authority: nil, path: "/")

    init(_ response: Response) async {
        guard let length = response.body.contentLength, length <= Self.maxBodyBytes else {
            self = .stream(response)
            return
        }
        // Hummingbird's response body cannot be read, only written out, so write it to a `Collector` to get its bytes.
        let collector = Collector()
        do {
            try await response.body.write(collector)
            self = .whole(response.head, body: collector.body, trailers: collector.trailers)
        } catch {
            self = .broken
        }
    }

    private final class Collector: ResponseBodyWriter {
        var body: ByteBuffer?
        var trailers: HTTPFields?

        func write(_ buffer: ByteBuffer) throws {
            let length = (body?.readableBytes ?? 0) + buffer.readableBytes
            guard length <= DirectReply.maxBodyBytes else { throw NIOTooManyBytesError(maxBytes: maxBodyBytes) }
            body.setOrWriteImmutableBuffer(buffer)
        }

        func finish(_ trailingHeaders: HTTPFields?) { trailers = trailingHeaders }
    }
}
