import ApusPrimitives
import NIOCore
import NIOPosix

/// A TCP relay in front of a loopback port. It records the traffic, and can drop it or corrupt a byte.
final class LinkRelay: Sendable {
    struct State {
        /// Whether to drop all traffic. An affected connection stays silent afterwards, like one in TCP backoff.
        var isSilent = false
        /// The minimum size of a response whose last byte is corrupted.
        var damagesFrom = Int.max
        /// Sends the next request twice.
        var repeatsNext = false
        /// The bytes that the caller has sent on each connection.
        var requests: [[UInt8]] = []
        var responses: [[UInt8]] = []

        /// Returns the sizes of the endpoints' TLS records that are larger than `size`.
        func pages(above size: Int) -> [Int] {
            responses.flatMap { bytes in
                var (buffer, sizes) = (ByteBuffer(bytes: bytes), [Int]())
                while let (_, _, length) = buffer.readMultipleIntegers(as: (UInt8, UInt16, UInt16).self),
                    buffer.readSlice(length: Int(length)) != nil
                {
                    sizes.append(Int(length))
                }
                return sizes.filter { $0 > size }
            }
        }
    }

    private final class Pump: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        let other: any Channel
        let pass: (inout [UInt8]) -> Bool

        init(to other: any Channel, pass: @escaping (inout [UInt8]) -> Bool) { (self.other, self.pass) = (other, pass) }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            var bytes = [UInt8](buffer: unwrapInboundIn(data))
            if pass(&bytes) { other.writeAndFlush(ByteBuffer(bytes: bytes), promise: nil) }
        }

        func channelInactive(context: ChannelHandlerContext) { other.close(promise: nil) }
    }

    let state: Locked<State>
    private let server: any Channel

    var port: Int { server.localAddress?.port ?? 0 }

    init(to port: Int) async throws {
        let state = Locked(State())
        self.state = state
        server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { caller in
                ClientBootstrap(group: caller.eventLoop).connect(host: "127.0.0.1", port: port)
                    .flatMapThrowing { try Self.join(caller, $0, state) }
            }.bind(host: "127.0.0.1", port: 0).get()
    }

    deinit { server.close(promise: nil) }

    private static func join(_ caller: any Channel, _ endpoint: any Channel, _ state: Locked<State>) throws {
        var isDead = false
        let number = state.withLock { state in
            state.requests.append([])
            state.responses.append([])
            return state.requests.count - 1
        }
        try caller.pipeline.syncOperations.addHandler(
            Pump(to: endpoint) { bytes in
                state.withLock { state in
                    isDead = isDead || state.isSilent
                    state.requests[number] += bytes
                    if exchange(&state.repeatsNext, with: false) { bytes += bytes }
                }
                return !isDead
            })
        try endpoint.pipeline.syncOperations.addHandler(
            Pump(to: caller) { bytes in
                state.withLock { state in
                    isDead = isDead || state.isSilent
                    if bytes.count >= state.damagesFrom { bytes[bytes.count - 1] ^= 1 }
                    state.responses[number] += bytes
                }
                return !isDead
            })
    }
}
