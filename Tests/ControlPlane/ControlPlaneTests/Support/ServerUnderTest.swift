import ApusGRPC
import NIOCore
import TestSupport

@testable import ApusControlPlane

/// A server of etcd's API: a real etcd 3.5.1 or a member. Tests send both the same requests.
struct ServerUnderTest: EtcdCaller, CustomStringConvertible {
    let description: String
    let client: GRPCClient

    /// Runs `body` with a real etcd and with a member.
    static func both<Value: Sendable>(
        etcdFlags: [String] = [], _ adjust: (inout ControlPlaneSettings) -> Void = { _ in },
        _ body: (_ etcd: ServerUnderTest, _ apus: ServerUnderTest) async throws -> Value
    ) async throws -> Value {
        let etcd = try await EtcdServer(.etcd(), flags: etcdFlags)
        return try await TestCluster.with(adjust) { members in
            guard let port = try await members[0].server.clientAddress.port else { throw CancellationError() }
            let settings = TestMember.clientSettings
            return try await GRPCClient.with("127.0.0.1:\(etcd.members[0].clientPort)", settings: settings) { theirs in
                try await GRPCClient.with("127.0.0.1:\(port)", settings: settings) { ours in
                    try await body(
                        ServerUnderTest(description: "etcd", client: theirs),
                        ServerUnderTest(description: "apus", client: ours))
                }
            }
        }
    }
}
