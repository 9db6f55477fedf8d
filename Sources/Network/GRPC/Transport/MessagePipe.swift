import ApusPrimitives
import DequeModule
import NIOCore

/// Lets a `MessagePipe` wake its connection's event loop. The methods may be called from any thread.
protocol MessagePort: AnyObject, Sendable {
    /// Tells the event loop that the pipe has messages to send, which it fetches with `MessagePipe.takeOutgoing`.
    func postOutgoing()
    /// Tells the event loop that this many bytes were read, so it can give them back to the flow-control window.
    func postConsumed(_ bytes: Int)
}

/// Carries the messages of one stream between a task and its connection's event loop, in both directions.
///
/// Incoming messages are bounded by HTTP/2 flow control, because the peer may send more only as they are read. Outgoing
/// messages are bounded by `highWaterBytes` and the HTTP/2 send queue: `send` waits until there is room.
final class MessagePipe: Sendable {
    /// Writers wait while this many bytes are queued for the event loop.
    static let highWaterBytes = 64 * 1024

    struct Incoming: Sendable {
        var message: ByteBuffer
        /// The bytes of the HTTP/2 flow-control window that this message occupies until it is read.
        var heldBytes: Int
    }

    typealias Prepared = (bytes: ByteBuffer, isCompressed: Bool)

    enum Outgoing: Sendable {
        case message(ByteBuffer, isCompressed: Bool)
        /// The last item: a client's half-close, or a server's status.
        case end(Result<GRPCMetadata, GRPCError>)
    }

    struct State {
        var incoming = Deque<Incoming>()
        var incomingEnd: Result<Void, GRPCError>?
        var reader: (id: UInt64, continuation: CheckedContinuation<ByteBuffer?, any Error>)?
        var credit = 0
        /// The received bytes of an incomplete message that have not been acknowledged to HTTP/2 flow control. They
        /// stay unacknowledged while earlier messages are unread, which slows the sender down.
        var heldOfPartial = 0

        var outgoing: [Outgoing] = []
        var outgoingBytes = 0
        var isPosted = false
        var isFull = false
        var isEnded = false
        var failure: GRPCError?
        var writers: [UInt64: CheckedContinuation<Void, any Error>] = [:]
        var nextWaiter: UInt64 = 0
        var cancelledWaiters: Set<UInt64> = []

        var mustWait: Bool { failure == nil && (isFull || outgoingBytes >= MessagePipe.highWaterBytes) }

        mutating func append(_ message: Prepared) {
            outgoing.append(.message(message.bytes, isCompressed: message.isCompressed))
            outgoingBytes += message.bytes.readableBytes + MessageDecoder.prefixBytes
        }
    }

    let state = Locked(State())
    let port: any MessagePort
    /// HTTP/2 flow control is notified of consumed input in batches of this many bytes, to save event loop wake-ups.
    private let creditBytes: Int

    /// - Parameter window: the stream's flow-control window, in bytes.
    init(port: any MessagePort, window: Int) {
        self.port = port
        creditBytes = min(32 * 1024, window / 4)
    }

    // MARK: The task's side

    /// Returns the next message, or nil after the last.
    ///
    /// - Throws: the `GRPCError` that ended the stream, or `CancellationError`.
    func next() async throws -> ByteBuffer? {
        if let taken = try takeNow() { return taken.message }
        let id = newWaiter()
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let outcome: Result<Void, any Error>? = state.withLock { state in
                    if state.cancelledWaiters.remove(id) != nil { return .failure(CancellationError()) }
                    guard state.incoming.isEmpty, state.incomingEnd == nil, state.reader == nil else {
                        return .success(())
                    }
                    state.reader = (id, continuation)
                    return nil
                }
                guard let outcome else { return }
                continuation.resume(with: Result { try outcome.flatMap { Result { try takeNow()?.message } }.get() })
            }
        } onCancel: {
            let reader = state.withLock { state -> CheckedContinuation<ByteBuffer?, any Error>? in
                guard let reader = state.reader, reader.id == id else {
                    state.cancelledWaiters.insert(id)
                    return nil
                }
                state.reader = nil
                return reader.continuation
            }
            reader?.resume(throwing: CancellationError())
        }
    }

    private func newWaiter() -> UInt64 {
        state.withLock { state in
            state.nextWaiter += 1
            return state.nextWaiter
        }
    }

    private struct Taken {
        var message: ByteBuffer?
    }

    /// Takes the next message, or the stream's end (`Taken` with a nil `message`). Returns nil if neither has arrived.
    private func takeNow() throws -> Taken? {
        let (taken, credit) = try state.withLock { state throws -> (Taken?, Int) in
            if let first = state.incoming.popFirst() {
                state.credit += first.heldBytes
                var isDue = state.credit > 0 && state.credit >= creditBytes
                if state.incoming.isEmpty, state.heldOfPartial > 0 {
                    state.credit += state.heldOfPartial
                    state.heldOfPartial = 0
                    isDue = true
                }
                let credit = isDue ? state.credit : 0
                state.credit -= credit
                return (Taken(message: first.message), credit)
            }
            guard let end = state.incomingEnd else {
                if state.reader != nil {
                    throw GRPCError(.internalError, "two tasks are reading the same stream", reach: .unknown)
                }
                return (nil, 0)
            }
            try end.get()
            return (Taken(message: nil), 0)
        }
        if credit > 0 { port.postConsumed(credit) }
        return taken
    }

    /// Enqueues a message, and waits until there is room for another.
    ///
    /// - Throws: the `GRPCError` that ended the stream, or `CancellationError`. The peer may still receive the message.
    func send(_ message: ByteBuffer, isCompressed: Bool) async throws {
        if try !handOver({ $0.append((message, isCompressed)) }) { try await waitForRoom() }
    }

    func send(contentsOf messages: [Prepared]) async throws {
        if try !handOver({ state in for message in messages { state.append(message) } }) { try await waitForRoom() }
    }

    func offer(contentsOf messages: [Prepared]) throws -> Bool {
        guard state.withLock({ !$0.mustWait }) else { return false }
        _ = try handOver { state in for message in messages { state.append(message) } }
        return true
    }

    /// Enqueues messages with `add` and notifies the event loop. Returns whether there is room for more.
    private func handOver(_ add: (inout State) -> Void) throws -> Bool {
        let (posts, waits) = try state.withLock { state throws in
            if let failure = state.failure { throw failure }
            guard !state.isEnded else {
                throw GRPCError(.internalError, "a message was sent after the end of the stream", reach: .unknown)
            }
            add(&state)
            defer { state.isPosted = true }
            return (!state.isPosted, state.mustWait)
        }
        if posts { port.postOutgoing() }
        return !waits
    }

    /// Ends the outgoing messages. Only the first call has an effect.
    func end(_ outcome: Result<GRPCMetadata, GRPCError>) {
        let posts = state.withLock { state in
            guard state.failure == nil, !state.isEnded else { return false }
            state.isEnded = true
            state.outgoing.append(.end(outcome))
            defer { state.isPosted = true }
            return !state.isPosted
        }
        if posts { port.postOutgoing() }
    }

    private func waitForRoom() async throws {
        let id = newWaiter()
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let outcome: Result<Void, any Error>? = state.withLock { state in
                    if state.cancelledWaiters.remove(id) != nil { return .failure(CancellationError()) }
                    if let failure = state.failure { return .failure(failure) }
                    guard state.mustWait else { return .success(()) }
                    state.writers[id] = continuation
                    return nil
                }
                if let outcome { continuation.resume(with: outcome) }
            }
        } onCancel: {
            let writer = state.withLock { state in
                let writer = state.writers.removeValue(forKey: id)
                if writer == nil { state.cancelledWaiters.insert(id) }
                return writer
            }
            writer?.resume(throwing: CancellationError())
        }
    }
}
