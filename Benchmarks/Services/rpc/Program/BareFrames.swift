import NIOCore
import NIOPosix

/// The minimum cost of length-prefixed frames on NIO: each is echoed on the event loop, with one flush for each read.
///
/// Both ends are this handler; the client begins with one frame for each caller.
final class BareFrames: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private struct Decoder: ByteToMessageDecoder {
        typealias InboundOut = ByteBuffer

        var prefaceBytes: Int

        mutating func decode(context: ChannelHandlerContext, buffer: inout ByteBuffer) -> DecodingState {
            if prefaceBytes > 0, buffer.readSlice(length: prefaceBytes) == nil { return .needMoreData }
            prefaceBytes = 0
            guard let length = buffer.peekInteger(as: UInt32.self),
                let frame = buffer.readSlice(length: 13 + Int(length))
            else { return .needMoreData }
            context.fireChannelRead(wrapInboundOut(frame))
            return .continue
        }
    }

    private var count = 0

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        count += 1
        context.write(data, promise: nil)
    }

    func channelReadComplete(context: ChannelHandlerContext) { context.flush() }

    private static func add(to channel: any Channel, prefaceBytes: Int) -> EventLoopFuture<Void> {
        channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandlers(
                ByteToMessageHandler(Decoder(prefaceBytes: prefaceBytes)), BareFrames())
        }
    }

    static func serve(port: Int) async throws {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { add(to: $0, prefaceBytes: 8) }
            .bind(host: "127.0.0.1", port: port).get().closeFuture.get()
    }

    /// - Returns: the number of responses.
    static func call(port: Int, callers: Int, for length: Duration) async throws -> Int {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { add(to: $0, prefaceBytes: 0) }
            .connect(host: "127.0.0.1", port: port).get()
        var first = ByteBuffer(repeating: 0, count: 8)
        for _ in 0..<callers {
            first.writeInteger(UInt32(100))
            first.writeRepeatingByte(7, count: 109)
        }
        try await channel.writeAndFlush(first)
        try await Task.sleep(for: length)
        return try await channel.eventLoop.submit {
            try channel.pipeline.syncOperations.handler(type: BareFrames.self).count
        }.get()
    }
}
