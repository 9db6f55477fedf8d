import ApusPrimitives
import NIOCore

/// The server's state for one call, from its request headers until its HTTP/2 stream closes.
// Safe: only the event loop mutates it. Other threads only pass the reference on, and use `connection` and `pipe`.
final class ServerStream: @unchecked Sendable, MessagePort {
    enum Phase {
        /// The request is arriving, or the handler is running.
        case open
        /// The status has been queued on the HTTP/2 connection. The next phase is `closed`.
        case responded
        case closed
    }

    let stream: HTTP2Stream
    let method: ServerMethod?
    let began: MonotonicTime
    let connection: ServerHandle
    var head: GRPCRequestHead
    var phase = Phase.open
    var decoder: MessageDecoder
    var message: ByteBuffer?
    /// The bytes buffered for this call's incomplete request. They also count towards `ServerConnection.heldBytes`.
    var heldBytes = 0
    var compresses = false
    var task: Task<Void, Never>?
    var context: GRPCServerCall?
    /// Carries messages between the handler's task and the event loop; nil for a unary call.
    var pipe: MessagePipe?
    var hasSentHeaders = false
    /// The number of middlewares whose `began` succeeded. Only these middlewares get a call to `ended`.
    var middlewareBegun = 0
    var responseMetadata = GRPCMetadata()
    var trailers = GRPCMetadata()

    init(
        stream: HTTP2Stream, method: ServerMethod?, head: GRPCRequestHead, limit: Int, began: MonotonicTime,
        connection: ServerHandle
    ) {
        self.stream = stream
        self.method = method
        self.head = head
        self.began = began
        self.connection = connection
        decoder = MessageDecoder(limit: limit)
    }

    func take(_ additions: GRPCServerCall.Additions) {
        responseMetadata = additions.initial
        trailers = additions.trailing
    }

    func postOutgoing() {
        connection.mailbox.post(.outgoing(self))
    }

    func postConsumed(_ bytes: Int) {
        connection.mailbox.post(.consumed(self, bytes))
    }
}
