import ApusPrimitives
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ApusGateway

@Suite struct DirectSocketTests {
    /// Runs `body` with writers on one event loop, and the peers' ends of their connections.
    private func withConnections(
        _ count: Int, _ body: ([any Channel], [RawConnection]) async throws -> Void
    ) async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let batch = try await loop.submit { NIOLoopBound(WriteBatch(on: loop), eventLoop: loop) }.get()
        let accepted = Locked<[any Channel]>([])
        let server = try await ServerBootstrap(group: loop)
            .childChannelOption(.socketOption(.so_sndbuf), value: 4096)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                #expect(DirectSocket.install(in: channel, batch: batch.value) != nil)
                accepted.withLock { $0.append(channel) }
                return loop.makeSucceededVoidFuture()
            }
            .bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        var peers: [RawConnection] = []
        for index in 0..<count {
            peers.append(try await RawConnection.connect(port: server.localAddress?.port ?? 0))
            try await eventually { accepted.withLock { $0.count > index && $0[index].isActive } }
        }
        try await body(accepted.withLock { $0 }, peers)
        for peer in peers { await peer.close() }
    }

    /// The sizes fill the sockets, the writers' share of the batch, and the batch.
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `bytes arrive whole and in order, whichever way each write takes`(seed: UInt64) async throws {
        try await withConnections(24) { channels, peers in
            var random = SeededRandom(seed: seed)
            var expected = channels.map { _ in [UInt8]() }
            for _ in 0..<6 {
                let writes = (0..<100).map { number in
                    let size = [0, 1, 100, 3000, 3000, 7000, 7000, DirectSocket.maxBytes + 1].randomElement(
                        using: &random)!
                    let index = channels.indices.randomElement(using: &random)!
                    let bytes = [UInt8](repeating: UInt8(number), count: size)
                    expected[index] += bytes
                    return (channels[index], ByteBuffer(bytes: bytes), hasPromise: random.next() % 16 == 0)
                }
                try await channels[0].eventLoop.submit {
                    for (channel, bytes, hasPromise) in writes {
                        channel.writeAndFlush(bytes, promise: hasPromise ? channel.eventLoop.makePromise() : nil)
                    }
                }.get()
                guard Bool.random(using: &random) else { continue }
                try await eventually { [expected] in zip(peers, expected).allSatisfy { $0.received.count >= $1.count } }
            }
            for (peer, bytes) in zip(peers, expected) {
                try await eventually { peer.received.count >= bytes.count }
                #expect(peer.received.elementsEqual(bytes))
            }
        }
    }

    @Test func `short writes bypass the channel, and a close sends them first`() async throws {
        try await withConnections(1) { channels, peers in
            let channel = channels[0]
            let queued = try await channel.eventLoop.submit {
                channel.write(ByteBuffer(string: "last words"), promise: nil)
                defer { channel.close(promise: nil) }
                return try channel.syncOptions?.getOption(.bufferedWritableBytes)
            }.get()
            #expect(queued == 0)
            try await eventually { peers[0].received.elementsEqual("last words".utf8) }
        }
    }
}
