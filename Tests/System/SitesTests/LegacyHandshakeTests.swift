import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import Foundation
import Logging
import NIOCore
import NIOPosix
import TestSupport
import TestTiers
import Testing

@testable import ApusSites

@Suite(.tags(.system, .alone)) struct LegacyHandshakeTests {
    /// The first bytes that `apus site status` of the last release before TLS sent, under the key 0, 1, … 31.
    private static let recordedGreeting = Array(
        Data(
            base64Encoded:
                "AEFQVVMvMQoAAABbAgAAAAAAAAABAA5hcHVzLmxpbmsuT3BlbgAAAAAAACb5AgAB2U7JIGCSLQmXhkDb4CRDicmT2Xbh"
                + "wiBH1RBFNqBOjDDGDRxnLM8qBXPQd64vfe6ySVpujQ/QYjypn6+V+JLYaw==") ?? Data())

    private let echo = RPCMethod<String, String>("Test.Echo", .safe)

    /// Returns the world's map with the key of the recording.
    private func upgradedMap(_ world: SiteWorld) throws -> SiteMap {
        let path = world.folder.file("earlier.key")
        try Data(0..<32).base64EncodedData().write(to: URL(filePath: path))
        return SiteMap(sites: world.map.sites, key: try SiteKey(contentsOf: path))
    }

    /// Listens as the site a, with the legacy handshake only.
    private func listen(
        _ map: SiteMap, speaksTLS: Bool? = nil, respond: @escaping @Sendable ([UInt8]) async throws -> [UInt8]
    ) async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try LegacySession(
                        identity: .init(site: "a", index: 0, speaksTLS: speaksTLS), key: map.key,
                        legacy: LegacyHandshake(map, logger: nil), authenticate: { true }, respond: respond
                    ).serve(channel, from: "", logger: .silent)
                }
            }.bind(host: "127.0.0.1", port: map.sites[0].links[0].port).get()
    }

    @Test func `an upgraded site serves an earlier one, and drops recorded greetings and silent connections`()
        async throws
    {
        try await SiteWorld.with(1) { world in
            let (map, port) = (try upgradedMap(world), world.map.sites[0].links[0].port)
            world.start("a", map: map, exposing: [SiteMethod(echo) { _ in "deadline: \(Deadline.current != nil)" }])
            try await world.wait(until: world.observer(map: map), sees: .up)

            let (client, handshake) = (FrameClient(host: "127.0.0.1", port: port), LinkCipher.Handshake(map.key))
            let answer = try await client.call(LegacyMessage.open, handshake.greeting)
            let cipher = try #require(handshake.finish(Array(answer.prefix(LinkCipher.greetingBytes)), asCaller: true))
            func call(_ number: UInt64) async throws -> [UInt8]? {
                var (message, request) = (ByteWriter(), ByteWriter())
                message.write("Test.Echo")
                message.write(raw: Array(#""""#.utf8))
                request.write(number)
                request.write(raw: try cipher.seal(message.bytes, number: number))
                let bytes = request.bytes
                let sealed = try await Deadline.within(.seconds(30)) {
                    try await client.call(LinkMessage.call, bytes)
                }
                return cipher.open(sealed[...], number: number)
            }
            #expect(try await call(1) == LinkMessage.response(Array(#""deadline: false""#.utf8)))
            #expect(try await problem { try await call(1) }?.status == 401)
            let warnings = await SiteOperator(map).survey().warnings
            #expect(warnings.count == 2 && warnings.allSatisfy { $0.contains("legacy handshake") })

            let (replay, silent) = (
                try await RawConnection.connect(port: port), try await RawConnection.connect(port: port)
            )
            try await replay.send(Self.recordedGreeting)
            try await replay.waitUntilClosed(within: .seconds(30))
            try await silent.waitUntilClosed(within: .seconds(30))
            #expect(replay.received.count > LinkCipher.greetingBytes && !replay.receivedText.contains("different key"))
            #expect(try await call(2) != nil)
            await client.close()
        }
    }

    @Test func `a new key or the setting turns the legacy handshake off`() async throws {
        try await SiteWorld.with(1) { world in
            #expect(!LegacyHandshake(world.map, logger: nil).isOn)
            let text = "legacyHandshake: false\n" + (try String(contentsOfFile: world.file, encoding: .utf8))
            try text.write(toFile: world.file, atomically: false, encoding: .utf8)
            var map = try upgradedMap(world)
            map.legacyHandshake = try SiteMap(contentsOf: world.file).legacyHandshake
            world.start("a", map: map)
            try await world.wait(until: world.observer(map: map), sees: .up)
            let replay = try await RawConnection.connect(port: map.sites[0].links[0].port)
            try await replay.send(Self.recordedGreeting)
            try await replay.waitUntilClosed()
            #expect(replay.received.isEmpty)
            #expect(await SiteOperator(map).survey().warnings.isEmpty)
        }
    }

    @Test(arguments: [413, 504])
    func `an earlier site is reached, and its unsealed errors are not trusted`(status: Int) async throws {
        try await SiteWorld.with(1) { world in
            var map = try upgradedMap(world)
            let server = try await listen(map) { message in
                guard message.count < 20 else { throw Problem(status: status, detail: "unsealed") }
                return LinkMessage.response(Array(#""earlier""#.utf8))
            }
            defer { server.close(promise: nil) }
            let network = SiteNetwork(map, local: nil, logger: .silent)
            #expect(try await network.call(echo, "", at: "a") == "earlier")
            let found = try await problem { try await network.call(echo, "a longer message", at: "a") }
            #expect(
                found?.status == 503 && found?.isBeforeWork == false && found?.detail?.contains("unsealed") == false)
            var rotated = SiteMap(sites: map.sites)
            rotated.secondaryKey = map.key
            rotated.legacyHandshake = true
            #expect(try await SiteNetwork(rotated, local: nil, logger: .silent).call(echo, "", at: "a") == "earlier")
            map.legacyHandshake = false
            let strict = SiteNetwork(map, local: nil, logger: .silent)
            #expect(
                try await problem { try await strict.call(echo, "", at: "a") }?.detail?.contains("not speak TLS")
                    == true)
        }
    }

    @Test func `a site that speaks TLS is not called with the legacy handshake when TLS is blocked`() async throws {
        try await SiteWorld.with(1) { world in
            let map = try upgradedMap(world)
            let server = try await listen(map, speaksTLS: true) { _ in LinkMessage.response(Array(#""""#.utf8)) }
            defer { server.close(promise: nil) }
            let found = try await problem {
                try await SiteNetwork(map, local: nil, logger: .silent).call(echo, "", at: "a")
            }
            #expect(found?.isBeforeWork == true && found?.detail?.contains("speaks TLS, but") == true)
        }
    }
}
