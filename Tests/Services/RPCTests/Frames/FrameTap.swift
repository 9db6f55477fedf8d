import ApusPrimitives
import ApusResilience
import NIOCore
import TestSupport

@testable import ApusRPC

/// A client that records its frames, and gets the server's greeting only at `greet`, so that its calls leave together.
struct FrameTap: Sendable {
    // Safe: `held` is used on the channel's event loop.
    private final class Handler: ChannelDuplexHandler, @unchecked Sendable {
        typealias InboundIn = ByteBuffer
        typealias OutboundIn = ByteBuffer

        let writes = Locked<[ByteBuffer]>([])
        let greeting = Signal<(Frame, any Channel)>()
        private var held: FrameParser? = FrameParser(maxBytes: .max, expectsPreface: false)

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard held != nil else { return context.fireChannelRead(data) }
            held?.append(unwrapInboundIn(data))
            guard case .frame(let hello)? = try? held?.next() else { return }
            held = nil
            greeting.send((hello, context.channel))
        }

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            writes.withLock { $0.append(unwrapOutboundIn(data)) }
            context.write(data, promise: promise)
        }
    }

    let client: FrameClient
    private let handler = Handler()

    init(port: Int) {
        var settings = FrameSettings()
        settings.connectTimeout = .seconds(3_600)
        settings.prepareChannel = { [handler] in try $0.pipeline.syncOperations.addHandler(handler) }
        client = FrameClient(host: "127.0.0.1", port: port, settings: settings)
    }

    /// Returns when the call waits for the connection.
    func begin<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) -> Task<Output, any Error> {
        Task.immediate { try await client.call(method, input) }
    }

    /// Returns when `greet` would not have to wait.
    func waitForServer() async throws { _ = try await handler.greeting.value }

    func greet() async throws {
        let (hello, channel) = try await handler.greeting.value
        var bytes = ByteBuffer()
        hello.write(to: &bytes)
        channel.pipeline.fireChannelRead(bytes)
    }

    /// The kinds of the frames in each write after the preface.
    var writes: [[Frame.Kind]] {
        handler.writes.withLock { $0 }.dropFirst().map { bytes in
            var parser = FrameParser(maxBytes: .max, expectsPreface: false)
            parser.append(bytes)
            var kinds: [Frame.Kind] = []
            while case .frame(let frame)? = try? parser.next() { kinds.append(frame.kind) }
            return kinds
        }
    }
}
