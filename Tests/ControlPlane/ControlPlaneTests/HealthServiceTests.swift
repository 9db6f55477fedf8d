import ApusEtcdAPI
import ApusGRPC
import Logging
import NIOCore
import ServiceLifecycle
import SwiftProtobuf
import TestTiers
import Testing

@testable import ApusControlPlane

/// `grpc.health.v1`, which load balancers and client libraries ask. Its messages are one field each.
@Suite("gRPC's health service beside a real etcd", .timeLimit(.minutes(2))) struct HealthServiceTests {
    private typealias Question = Google_Protobuf_StringValue
    private typealias Status = Google_Protobuf_UInt32Value
    private static let serving = Status(1)

    @Test("Only the empty service name is SERVING, and no authentication is needed", .tags(.system))
    func check() async throws {
        try await ServerUnderTest.both { etcd, apus in
            for server in [etcd, apus] {
                let status: Status = try await server.call("grpc.health.v1.Health/Check", Question(""))
                #expect(status == Self.serving, "\(server)")
                let rejection = try await server.failure {
                    let _: Status = try await server.call("grpc.health.v1.Health/Check", Question("etcdserverpb.KV"))
                }
                #expect(rejection?.code == .notFound, "\(server)")
                let watched = try await server.client.serverStream(
                    "grpc.health.v1.Health/Watch", Question(""), reply: Status.self
                ) { try await $0.next() }
                #expect(watched == Self.serving, "\(server)")
            }
        }
        try await TestCluster.with(members: 1, { $0.bcryptCost = 4 }) { members in
            try await members[0].enableAuth()
            let status: Status = try await members[0].call("grpc.health.v1.Health/Check", Question(""))
            #expect(status == Self.serving)
        }
    }

    @Test("A health watcher is notified when the member stops, and does not delay it")
    func stops() async throws {
        let cluster = try await TestCluster()
        let server = try ControlPlaneServer(cluster.settings[0])
        let group = ServiceGroup(services: [server], logger: Logger(label: "test"))
        async let run: Void = group.run()
        let port = try #require(try await server.clientAddress.port)
        let statuses = try await GRPCClient.with("127.0.0.1:\(port)") { client in
            try await client.serverStream("grpc.health.v1.Health/Watch", Question(""), reply: Status.self) { replies in
                var statuses = [try await replies.next()]
                await group.triggerGracefulShutdown()
                while let status = try await replies.next() { statuses.append(status) }
                return statuses
            }
        }
        #expect(statuses == [Self.serving, Status(2)])
        try await run
    }
}
