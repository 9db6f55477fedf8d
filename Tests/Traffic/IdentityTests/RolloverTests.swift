import ApusHTTP
import ApusPrimitives
import ApusResilience
import ApusSecurity
import Foundation
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ApusIdentity

struct RolloverTests {
    /// A workload that responds to each connection with the ID of its caller.
    private struct Member {
        let identity: WorkloadIdentity
        let tls: MutualTLS
        let listener: any Channel
        var id: String { tls.identity ?? "" }
    }

    private final class Answerer: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let caller = MutualPeer.of(context.channel)?.identity ?? "clear"
            context.writeAndFlush(NIOAny(ByteBuffer(string: caller)), promise: nil)
        }
    }

    private static func call(_ server: Member, from client: Member) async throws {
        let connection = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: server.listener.localAddress?.port ?? 0) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let connection = try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
                    try client.tls.connect(channel, expecting: server.id)
                    return connection
                }
            }
        try await connection.executeThenClose { inbound, outbound in
            try await outbound.write(ByteBuffer(string: "who am I?"))
            var answers = inbound.makeAsyncIterator()
            let answer = try await answers.next().map { String(buffer: $0) }
            guard answer == client.id else {
                throw IdentityError(.refused, "\(client.id) received \(answer ?? "nothing")")
            }
        }
    }

    private func member(_ identity: WorkloadIdentity, in bench: IdentityBench) async throws -> Member {
        let tls = MutualTLS(logger: bench.logger)
        identity.onChange { new in
            #expect(throws: Never.self) { try tls.update(chain: new.chain, key: new.key, roots: new.roots) }
        }
        try await identity.waitForCertificate()
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Answerer())
                    try tls.accept(channel)
                }
            }.bind(host: "127.0.0.1", port: 0).get()
        return Member(identity: identity, tls: tls, listener: listener)
    }

    /// Every member calls the next on a new connection, on which each verifies the other.
    private static func round(_ members: [Member]) async throws -> Int {
        for (index, client) in members.enumerated() {
            try await call(members[(index + 1) % members.count], from: client)
        }
        return members.count
    }

    /// By default the test advances the renewal clocks itself, so a slow machine cannot disturb it. With
    /// `Search.isWhole` it also runs in real time, with certificates that are valid for six seconds.
    @Test(arguments: Search.isWhole ? [false, true] : [false])
    func `the intermediate and the root are rolled over under load without a failed request`(inRealTime: Bool)
        async throws
    {
        try await IdentityBench.run(TrustSettings(certificateLife: .seconds(inRealTime ? 6 : 3600))) { bench in
            let time = inRealTime ? TimeSource.continuous : bench.time.source
            let ports = try await freePorts(2)
            func authority(_ index: Int) async throws -> IdentityBench.Running<MeshAuthority> {
                try await bench.authority(port: ports[index]) { ($0.clock, $0.time) = (.system, time) }.running
            }
            var (first, members) = (try await authority(0), [Member]())
            _ = try await authority(1)
            for name in ["cart", "order", "payment"] {
                let addresses = ports.map { "127.0.0.1:\($0)" }.joined(separator: ",")
                let workload = try bench.workload(addresses, .joinToken(await bench.token(name))) {
                    ($0.clock, $0.time) = (.system, time)
                }
                members.append(try await member(workload.part, in: bench))
            }
            defer { for member in members { member.listener.close(promise: nil) } }
            let (isOver, original) = (Locked(false), members.compactMap(\.identity.certificate))
            let load = Task { [members] in
                var requests = 0
                while !isOver.withLock({ $0 }) { requests += try await Self.round(members) }
                return requests
            }
            defer { isOver.withLock { $0 = true } }
            func go(until condition: () async throws -> Bool) async throws {
                try await eventually(within: .seconds(300)) {
                    if !inRealTime { try await bench.pass(minutes: 12, step: 12, services: 5) }
                    _ = try await Self.round(members)
                    return try await condition()
                }
            }

            try await bench.domain.rotateIntermediate(folder: bench.directory)
            try await go { members.allSatisfy { $0.identity.certificate?.chain[1] != original[0].chain[1] } }
            try await bench.domain.rotateRoot(folder: bench.directory)
            try await go { try await bench.domain.status()?.phase == .retiring }
            await first.stop()
            first = try await authority(0)
            try await go { members.allSatisfy { $0.identity.certificate?.roots.count == 1 } }
            isOver.withLock { $0 = true }
            let requests = try await load.value
            if Search.isWhole { print("\(requests) requests beside the rollover") }
            #expect(requests > 0 && !bench.hasLogged("not renewed"))

            // This certificate is from the dropped root, and has not yet expired unless the test runs in real time.
            let stale = Member(
                identity: members[0].identity, tls: MutualTLS(logger: bench.logger), listener: members[0].listener)
            let roots = try #require(members[0].identity.certificate?.roots)
            try stale.tls.update(chain: original[0].chain, key: original[0].key, roots: roots)
            await #expect(throws: (any Error).self) { try await Self.call(members[1], from: stale) }
        }
    }
}
