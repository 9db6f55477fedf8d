import ApusChannels
import ApusMessaging
import ApusPrimitives
import Logging
import NIOCore

/// One connection on its event loop: the handshake, heartbeats, and the frames of its channels.
// Safe: but for its constants, it is touched only on the event loop.
final class AMQPHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = AMQPFrame

    let opened = Signal<Void>()
    /// Why it has ended; why the server has stopped reading.
    let status = Locked<(failure: MessagingError?, alarm: String?)>((nil, nil))
    private(set) var frameBytes = AMQPFrame.maxBytes
    var channels: [UInt16: AMQPChannelState] = [:]
    private(set) var maxChannels = 2047
    private let address: AMQPAddress
    private let logger: Logger
    private var context: ChannelHandlerContext?
    private var output = ByteBuffer()

    init(_ address: AMQPAddress, logger: Logger) { (self.address, self.logger) = (address, logger) }

    /// What is written in one turn of the loop shares a system call.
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
        case .read: end("no heartbeat for \(2 * Int(address.heartbeatSeconds)) seconds")
        default: break
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end((error as? MessagingError)?.message ?? "\(error)")
    }

    func channelInactive(context: ChannelHandlerContext) { end("the connection was closed") }

    func end(_ reason: String, code: MessagingError.Code = .unavailable) {
        let failure = MessagingError(code, "\(address): \(reason)")
        status.withLock { $0 = ($0.failure ?? failure, nil) }
        opened.fail(failure)
        for channel in exchange(&channels, with: [:]).values { channel.end(failure) }
        flush()
        context.take()?.close(promise: nil)
    }

    /// The reply code and text of a `close`.
    static func refusal(in payload: inout ByteBuffer) throws -> MessagingError {
        let codes: [Int: MessagingError.Code] = [
            403: .permissionDenied, 530: .permissionDenied, 404: .notFound, 406: .conflict,
        ]
        return try MessagingError(codes[payload.number(UInt16.self)] ?? .unavailable, payload.text())
    }

    private func flush() {
        guard output.readableBytes > 0 else { return }
        context?.writeAndFlush(NIOAny(exchange(&output, with: ByteBuffer())), promise: nil)
    }

    private func receive(_ method: AMQPMethod?, _ payload: inout ByteBuffer) throws {
        switch method {
        case .start:
            let capabilities: AMQPTable = [
                "connection.blocked": .flag(true), "consumer_cancel_notify": .flag(true),
                "authentication_failure_close": .flag(true),
            ]
            let client = AMQPArgument.table(["product": "Apus", "capabilities": .table(capabilities)])
            let login = AMQPArgument.longText("\0\(address.user)\0\(address.password)")
            send { $0.write(.startOK, [client, .name("PLAIN"), login, .name("en_US")], on: 0) }
        case .tune:
            let (channels, bytes) = try (payload.number(UInt16.self), payload.number(UInt32.self))
            if channels > 0 { maxChannels = channels }
            if bytes > 0 { frameBytes = min(frameBytes, max(4096, bytes)) }
            send {
                $0.write(
                    .tuneOK, [.short(maxChannels), .long(frameBytes), .short(Int(address.heartbeatSeconds))], on: 0)
                $0.write(.open, [.name(address.virtualHost), .name(""), .bits(0)], on: 0)
            }
        case .openOK: opened.send()
        case .close:
            let refusal = try Self.refusal(in: &payload)
            send { $0.write(.closeOK, [], on: 0) }
            end(refusal.message, code: refusal.code)
        case .closeOK: end("the connection was closed")
        case .blocked:
            let reason = try payload.text()
            logger.warning("\(address) blocks publishers: \(reason)")
            status.withLock { $0.alarm = reason }
        case .unblocked:
            logger.notice("\(address) takes messages again")
            status.withLock { $0.alarm = nil }
        default: break
        }
    }
}
