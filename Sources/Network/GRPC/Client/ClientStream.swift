import ApusPlacement
import ApusResilience
import NIOCore

/// The client's state for one attempt of a call. Each retry creates a new `ClientStream`.
// Safe: the task that creates this object only sets it up and posts it to the connection with `ClientPost.start`. From
// then on, only the connection's event loop touches its state.
final class ClientStream: @unchecked Sendable, MessagePort {
    enum Form {
        case unary(ByteBuffer, CheckedContinuation<Response, any Error>)
        case stream(MessagePipe)
    }

    struct Response: Sendable {
        var message: ByteBuffer
        var headers: HTTP2Headers
        var trailers: HTTP2Headers
    }

    enum Phase {
        /// The attempt is waiting for an HTTP/2 stream. The next phase is `open` or `over`.
        case waiting
        /// The request headers were sent on an HTTP/2 stream. The next phase is `over`.
        case open
        case over
    }

    let head: GRPCCallHead
    let previousAttempts: Int
    let connection: PickedConnection
    var form: Form?
    var phase = Phase.waiting
    /// Whether the connection's event loop has received `ClientPost.start` for this attempt.
    var isStarted = false
    var stream: HTTP2Stream?
    var decoder: MessageDecoder
    var message: ByteBuffer?
    var headers: HTTP2Headers?
    /// For a streaming call, signalled when the response headers arrive.
    let began: Signal<GRPCMetadata>?
    let trailers: Signal<GRPCMetadata>?

    init(head: GRPCCallHead, previousAttempts: Int, connection: PickedConnection, limit: Int, hasStreams: Bool) {
        self.head = head
        self.previousAttempts = previousAttempts
        self.connection = connection
        decoder = MessageDecoder(limit: limit)
        began = hasStreams ? Signal() : nil
        trailers = hasStreams ? Signal() : nil
    }

    var handle: ClientHandle { connection.handle }

    /// Whether the server has sent the response headers of a streaming call. The load balancer counts that as a
    /// success, instead of waiting for the end of a possibly long stream.
    private var hasRespondingServer: Bool { began != nil && headers != nil }

    func receivedHeaders(_ headers: HTTP2Headers) {
        self.headers = headers
        if hasRespondingServer { connection.responded() }
    }

    var pipe: MessagePipe? {
        if case .stream(let pipe)? = form { pipe } else { nil }
    }

    func postOutgoing() {
        handle.mailbox.post(.outgoing(self))
    }

    func postConsumed(_ bytes: Int) {
        handle.mailbox.post(.consumed(self, bytes))
    }

    /// Ends the attempt and passes `outcome` to the caller. Does nothing if the attempt has already ended.
    func finish(_ outcome: Result<HTTP2Headers, GRPCError>) {
        guard phase != .over else { return }
        phase = .over
        connection.release(outcome, isRecorded: hasRespondingServer)
        defer { form = nil }
        switch (form, outcome) {
        case (.unary(_, let continuation), .success(let trailers)):
            guard let message else {
                return continuation.resume(
                    throwing: GRPCError(.internalError, "status OK without a message", reach: .answered))
            }
            continuation.resume(
                returning: Response(message: message, headers: headers ?? HTTP2Headers(), trailers: trailers))
        case (.unary(_, let continuation), .failure(let error)): continuation.resume(throwing: error)
        case (.stream(let pipe), .success(let fields)):
            trailers?.send(fields.metadata)
            pipe.receivedEnd(.success(()))
            pipe.failed(GRPCError(.cancelled, "the server has ended the call with OK", reach: .answered))
        case (.stream(let pipe), .failure(let error)):
            began?.fail(error)
            trailers?.fail(error)
            pipe.failed(error)
        case (nil, _): break
        }
    }
}

struct PickedConnection: Sendable {
    let handle: ClientHandle
    /// The lease that counts this attempt as in flight until `release`; nil if the balancer does not track attempts.
    private let lease: (core: ClientCore, lease: EndpointTable.Lease)?

    init(_ handle: ClientHandle) {
        self.handle = handle
        lease = nil
    }

    init(_ handle: ClientHandle, _ lease: EndpointTable.Lease, of core: ClientCore) {
        self.handle = handle
        self.lease = (core, lease)
    }

    func responded() {
        if let lease { lease.core.responded(lease.lease) }
    }

    /// Reports the attempt's end to the balancer. Pass true for `isRecorded` if `responded()` has already reported a
    /// success, so that the success is not counted twice.
    func release(_ outcome: Result<HTTP2Headers, GRPCError>, isRecorded: Bool) {
        if let lease { lease.core.ended(lease.lease, outcome, isRecorded: isRecorded) }
    }
}

/// The handle through which other threads reach a connection.
final class ClientHandle: Sendable {
    let mailbox: Mailbox<ClientPost>

    init(mailbox: Mailbox<ClientPost>) {
        self.mailbox = mailbox
    }

    func start(_ call: ClientStream) {
        guard !mailbox.post(.start(call)) else { return }
        call.finish(
            .failure(GRPCError(.unavailable, "the connection was closed before the call was sent", reach: .notSent)))
    }
}

enum ClientPost: Sendable {
    case start(ClientStream)
    case cancel(ClientStream)
    case outgoing(ClientStream)
    case consumed(ClientStream, Int)
    case drain
    case close
}
