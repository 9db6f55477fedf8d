import ApusEtcdAPI
import ApusGRPC
import Foundation
import Logging
import NIOCore
import ServiceLifecycle
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

/// The first of two members cannot join until the second starts.
@Suite(.timeLimit(.minutes(2))) struct JoiningTests {
    private static let preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
    private static let wantsLeader: GRPCMetadata = ["hasleader": "true"]

    @Test func `clients wait until the member has joined, and probes do not`() async throws {
        let cluster = try await TestCluster(members: 2)
        let first = try cluster.start(0)
        let port = try #require(try await first.server.clientAddress.port)
        let connection = try await RawConnection.connect(port: port)
        // More than a held connection buffers: SETTINGS, and a frame of an unknown type.
        let frames: [UInt8] = [0, 0, 0, 4, 0, 0, 0, 0, 0] + [0, 0x30, 0, 0xEE, 0, 0, 0, 0, 0]
        try await connection.send(Array(Self.preface.utf8) + frames + [UInt8](repeating: 0, count: 0x3000))
        async let grant: EtcdLeaseGrantResponse = first.call(
            "\(EtcdService.lease)/LeaseGrant", EtcdLeaseGrantRequest.with { $0.ttl = 100 }, metadata: Self.wantsLeader)
        async let json = first.json("kv/put", #"{"key":"YQ=="}"#, headers: "Grpc-Metadata-Hasleader: true\r\n")

        #expect(try await first.page("/livez") == "ok\n")
        #expect(try await first.page("/health?serializable=true").contains("true"))
        #expect(try await first.page("/health").contains("RAFT NO LEADER"))
        #expect(try await first.page("/metrics").contains("etcd_server_has_leader 0"))
        #expect(connection.received.isEmpty && !connection.isClosed)

        let second = try cluster.start(1)
        #expect(try await grant.ttl == 100)
        #expect(try await json.status == 200)
        // Only a connection that is read again gets the response to its PING.
        try await connection.send([0, 0, 8, 6, 0, 0, 0, 0, 0] + Array("12345678".utf8))
        try await eventually { connection.receivedText.contains("12345678") }
        await connection.close()
        for member in [first, second] { await member.stop() }
    }

    @Test func `a member that stops before it has joined disconnects its clients`() async throws {
        let cluster = try await TestCluster(members: 2)
        let server = try ControlPlaneServer(cluster.settings[0])
        let group = ServiceGroup(services: [server], logger: Logger(label: "test"))
        async let run: Void = group.run()
        let connection = try await RawConnection.connect(port: try #require(try await server.clientAddress.port))
        try await connection.send(Self.preface)
        await group.triggerGracefulShutdown()
        try await run
        try await eventually { connection.isClosed }
        #expect(connection.received.isEmpty)
    }

    @Test func `a stream that requires a leader is admitted during an election`() async throws {
        let cluster = try await TestCluster(members: 2)
        let first = try cluster.start(0)
        let member = try await first.server.member
        let monitor = LeaderMonitor(node: member.node, interval: .milliseconds(1))
        let service = GRPCService("test") { service in
            service.stream(raw: "Stream") { _, _, _ in }
            service.unary(raw: "Unary") { request, _ in request }
        }
        let gate = MemberGate(member: member, monitor: monitor, methods: GRPCLocalServices([service]))
        func admits(_ path: String) -> Bool {
            let peer = GRPCPeer(address: nil, certificate: nil)
            var head = GRPCRequestHead(local: path, metadata: Self.wantsLeader, peer: peer)
            return (try? gate.began(&head)) != nil
        }
        #expect(admits("test/Stream") && !admits("test/Unary"))
        let monitoring = Task { try await monitor.run() }
        try await eventually { !admits("test/Stream") }
        monitoring.cancel()
        await first.stop()
    }
}
