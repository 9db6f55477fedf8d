import ApusChannels
import ApusMessaging
import ApusPrimitives
import DequeModule
import NIOCore

struct AMQPChannel: Sendable {
    /// Gets each delivery, and the channel's end; called on the event loop.
    typealias Listener = @Sendable (Result<(tag: Int, content: AMQPContent), MessagingError>) -> Void

    enum Life: UInt8 {
        /// A passive declaration, which throws `notFound` if the exchange or queue does not exist.
        case existing = 1
        case durable = 2
        /// Exclusive, and deleted with its consumer.
        case own = 12
    }

    static let closed = MessagingError(.unavailable, "the channel to RabbitMQ was closed")

    let connection: AMQPConnection
    let number: UInt16
    let failure = Locked<MessagingError?>(nil)

    var isOpen: Bool { failure.withLock { $0 == nil } }

    /// - Parameter alternate: the exchange that gets the messages that no binding matches.
    func declare(exchange: String, type: String, _ life: Life = .durable, alternate: String? = nil) async throws {
        let arguments: AMQPTable = alternate.map { ["alternate-exchange": .text($0.normalizedName)] } ?? [:]
        try await call(
            .declareExchange, [.reserved, .name(exchange), .name(type), .bits(life.rawValue), .table(arguments)])
    }

    @discardableResult
    func declare(queue: String, _ life: Life, _ arguments: AMQPTable = [:]) async throws -> (
        messages: Int, consumers: Int
    ) {
        var reply = try await call(.declareQueue, [.reserved, .name(queue), .bits(life.rawValue), .table(arguments)])
        try reply.text()
        return try (reply.number(UInt32.self), reply.number(UInt32.self))
    }

    func bind(_ queue: String, to exchange: String, key: String = "", headers: AMQPTable = [:]) async throws {
        try await call(.bindQueue, [.reserved, .name(queue), .name(exchange), .name(key), .bits(0), .table(headers)])
    }

    func consume(_ queue: String, prefetch: Int = 1, _ arguments: AMQPTable = [:]) async throws {
        try await call(.qos, [.long(0), .short(prefetch), .bits(0)])
        try await call(.consume, [.reserved, .name(queue), .name(""), .bits(0), .table(arguments)])
    }

    func ack(_ tag: Int) { post(.ack, [.tag(tag), .bits(0)]) }

    func ack(through tag: Int) { post(.ack, [.tag(tag), .bits(1)]) }

    /// Rejects a delivery without requeueing it, so that the server makes it a dead letter.
    func reject(_ tag: Int) { post(.reject, [.tag(tag), .bits(0)]) }

    /// Enables publisher confirms with `no-wait`, because a blocked connection would get no reply.
    func selectConfirms() { post(.selectConfirms, [.bits(1)]) }

    /// Sends each wave once the previous one is confirmed, and returns after the last confirm.
    ///
    /// - Parameter finally: called once the messages are confirmed or have failed, even if the caller has given up.
    func publish(_ waves: [[AMQPContent]], isMandatory: Bool, finally: @escaping @Sendable () -> Void) async throws {
        let outcome = Signal<Void>()
        publish(waves[...], isMandatory: isMandatory) { failure in
            finally()
            outcome.settle(failure.map { .failure($0) } ?? .success(()))
        }
        try await outcome.value
    }

    private func publish(
        _ waves: ArraySlice<[AMQPContent]>, isMandatory: Bool, done: @escaping @Sendable (MessagingError?) -> Void
    ) {
        @Sendable func confirmed(_ failure: MessagingError?) {
            guard var failure else {
                return waves.count > 1 ? publish(waves.dropFirst(), isMandatory: isMandatory, done: done) : done(nil)
            }
            if waves.startIndex > 0 { failure.mayHaveHappened = true }
            done(failure)
        }
        onLoop(otherwise: confirmed) { state, buffer in
            let batch = AMQPChannelState.Batch(done: confirmed)
            for content in waves.first ?? [] {
                state.expectConfirm(of: content.id, in: batch)
                content.write(
                    to: &buffer, on: number, isMandatory: isMandatory, frameBytes: connection.handler.frameBytes)
            }
            if batch.waiting == 0 { confirmed(nil) }
        }
    }

    /// Closes the channel. The server requeues its unacknowledged deliveries.
    func close() {
        onLoop { _, buffer in
            failure.withLock { $0 = Self.closed }
            buffer.write(.closeChannel, AMQPArgument.goodbye, on: number)
        }
    }

    private func post(_ method: AMQPMethod, _ arguments: [AMQPArgument]) {
        onLoop { _, buffer in buffer.write(method, arguments, on: number) }
    }

    @discardableResult
    private func call(_ method: AMQPMethod, _ arguments: [AMQPArgument]) async throws -> ByteBuffer {
        try await Waiter.wait { waiter in
            onLoop {
                waiter.answer(.failure($0))
            } _: { state, buffer in
                state.replies.append(waiter)
                buffer.write(method, arguments, on: number)
            }
        }
    }

    private func onLoop(
        otherwise: @escaping @Sendable (MessagingError) -> Void = { _ in },
        _ work: @escaping @Sendable (AMQPChannelState, inout ByteBuffer) -> Void
    ) {
        connection.socket.eventLoop.execute {
            guard isOpen, let state = connection.handler.channels[number] else {
                return otherwise(failure.withLock { $0 } ?? Self.closed)
            }
            connection.handler.send { work(state, &$0) }
        }
    }
}
