import ApusChannels
import ApusMessaging
import ApusPrimitives
import Logging
import NIOCore

/// One connection on its event loop: the handshake, heartbeats, and the frames of its channels.
// Safe: apart from its constants, it is accessed only on the event loop.
final class AMQPHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = AMQPFrame

    let opened = Signal<Void>()
    /// The error that ended the connection, and the alarm for which the server is blocking publishers.
    let status = Locked<(failure: MessagingError?, alarm: String?)>((nil, nil))
    private(set) var frameBytes = AMQPFrame.maxBytes
    var channels: [UInt16: AMQPChannelState] = [:]
    private(set) var maxChannels = 2047
    private let name: String
    private let address: AMQPAddress
    private let logger: Logger
    private var context: ChannelHandlerContext?
    private var output = ByteBuffer()

    init(_ host: HostPort, of address: AMQPAddress, logger: Logger) {
        name = "RabbitMQ at \(host)"
        self.address = address
        self.logger = logger
    }

    /// Buffers output, so that everything written in one iteration of the event loop shares a system call.
    func send(_ write: (inout ByteBuffer) -> Void) {
        guard let context else { return }
        if output.readableBytes == 0 { context.eventLoop.execute { self.flush() } }
        write(&output)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        send { $0.writeString("AMQP\0\0\u{9}\u{1}") }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var frame = unwrapInboundIn(data)
        do {
            if frame.channel != 0 {
                try channels[frame.channel]?.receive(&frame, from: self)
            } else if frame.kind == .method {
                try receive(AMQPMethod(rawValue: frame.payload.number(UInt32.self)), &frame.payload)
            }
        } catch {
            errorCaught(context: context, error: error)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch event as? IdleStateHandler.IdleStateEvent {
        case .write: send { $0.writeFrame(.heartbeat, on: 0) { _ in } }
        case .read: end("no heartbeat for \(2 * address.settings.heartbeatSeconds) seconds")
        default: break
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end((error as? MessagingError)?.message ?? ErrorText.reason(error))
    }

    func channelInactive(context: ChannelHandlerContext) { end("the connection was closed") }

    func end(_ reason: String, code: MessagingError.Code = .unavailable) {
        let failure = MessagingError(code, "\(name): \(reason)")
        status.withLock { $0 = ($0.failure ?? failure, nil) }
        opened.fail(failure)
        for channel in exchange(&channels, with: [:]).values { channel.end(failure) }
        flush()
        context.take()?.close(promise: nil)
    }

    /// Reads the reply code and text of a `close` or a `return` as an error.
    static func readError(in payload: inout ByteBuffer) throws -> MessagingError {
        let codes: [Int: MessagingError.Code] = [
            403: .permissionDenied, 530: .permissionDenied, 404: .notFound, 406: .conflict,
        ]
        return try MessagingError(codes[payload.number(UInt16.self)] ?? .unavailable, payload.text())
    }

    private func flush() {
        guard output.readableBytes > 0 else { return }
        context?.writeAndFlush(NIOAny(exchange(&output, with: ByteBuffer())), promise: nil)
    }

    /// Responds to `connection.start` with the first of our mechanisms that the server offers.
    private func logIn(_ start: inout ByteBuffer) throws {
        try start.number(UInt16.self)
        _ = try start.table()
        let offered: [Substring] = try start.text(UInt32.self).split(separator: " ")
        guard let mechanism = address.settings.mechanisms.first(where: { offered.contains($0.rawValue[...]) }) else {
            return end("the URL's auth_mechanism must be one of \(offered)", code: .permissionDenied)
        }
        let response: AMQPArgument =
            switch mechanism {
            case .plain: .longText("\0\(address.user)\0\(address.password)")
            case .amqPlain: .table(["LOGIN": .text(address.user), "PASSWORD": .text(address.password)])
            case .external: .longText("")
            }
        let capabilities: AMQPTable = [
            "connection.blocked": .flag(true), "consumer_cancel_notify": .flag(true),
            "authentication_failure_close": .flag(true),
        ]
        let client: AMQPArgument = .table(["product": "Apus", "capabilities": .table(capabilities)])
        send { $0.write(.startOK, [client, .name(mechanism.rawValue), response, .name("en_US")], on: 0) }
    }

    private func receive(_ method: AMQPMethod?, _ payload: inout ByteBuffer) throws {
        switch method {
        case .start: try logIn(&payload)
        case .tune:
            let (channels, bytes) = try (payload.number(UInt16.self), payload.number(UInt32.self))
            if channels > 0 { maxChannels = channels }
            if address.settings.maxChannels > 0 { maxChannels = min(maxChannels, address.settings.maxChannels) }
            if bytes > 0 { frameBytes = min(frameBytes, max(4096, bytes)) }
            send {
                $0.write(
                    .tuneOK, [.short(maxChannels), .long(frameBytes), .short(address.settings.heartbeatSeconds)], on: 0)
                $0.write(.open, [.name(address.virtualHost), .name(""), .bits(0)], on: 0)
            }
        case .openOK: opened.send()
        case .close:
            let rejection = try Self.readError(in: &payload)
            send { $0.write(.closeOK, [], on: 0) }
            end(rejection.message, code: rejection.code)
        case .closeOK: end("the connection was closed")
        case .blocked:
            let reason = try payload.text()
            logger.warning("\(name) blocks publishers: \(reason)")
            status.withLock { $0.alarm = reason }
        case .unblocked:
            logger.notice("\(name) unblocked publishers")
            status.withLock { $0.alarm = nil }
        default: break
        }
    }
}
