import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import Testing

@testable import ApusControlPlane

/// Callers that ask for a leader (`hasleader`) go elsewhere when the member that serves them has lost it.
@Suite("Without a leader", .timeLimit(.minutes(2))) struct LeaderLossTests {
    private static let wantsLeader: GRPCMetadata = ["hasleader": "true"]

    @Test("Streams that want a leader end when it is lost, the others go on; calls are refused at once")
    func streams() async throws {
        let cluster = try await TestCluster(members: 2)
        let members = try (0..<2).map(cluster.start)
        _ = try await members[0].put("a", "1")
        let grant: EtcdLeaseGrantResponse = try await members[0].call(
            "\(EtcdService.lease)/LeaseGrant", EtcdLeaseGrantRequest.with { $0.ttl = 1_000 })
        let watch = EtcdWatchRequest.with { $0.createRequest.key = Data("a".utf8) }
        let keepAlive = EtcdLeaseKeepAliveRequest.with { $0.id = grant.id }
        let observed = EtcdLeaderRequest.with { $0.name = Data("election".utf8) }
        let campaign: EtcdCampaignResponse = try await members[0].call(
            "\(EtcdService.election)/Campaign",
            EtcdCampaignRequest.with {
                $0.name = observed.name
                $0.lease = grant.id
            })
        #expect(campaign.leader.lease == grant.id)
        try await members[0].watch { patient in
            try await patient.create("a")
            _ = try await patient.next()
            let client = members[0].client
            async let ends = [
                Self.end(client, "\(EtcdService.watch)/Watch", watch, EtcdWatchResponse.self),
                Self.end(client, "\(EtcdService.lease)/LeaseKeepAlive", keepAlive, EtcdLeaseKeepAliveResponse.self),
                Self.end(client, "\(EtcdService.election)/Observe", observed, EtcdLeaderResponse.self),
            ]
            async let stopped: Void = members[1].stop()
            #expect(try await ends == [.noLeader, .noLeader, .noLeader])
            await stopped
            let refusal = try await members[0].failure {
                let request = EtcdRangeRequest.with {
                    $0.key = Data("a".utf8)
                    $0.serializable = true
                }
                let _: EtcdRangeResponse = try await members[0].call(
                    "\(EtcdService.kv)/Range", request, metadata: Self.wantsLeader)
            }
            #expect(refusal == .noLeader)
            let answer = try await members[0].json(
                "kv/range", #"{"key":"YQ==","serializable":true}"#, headers: "Grpc-Metadata-Hasleader: true\r\n")
            #expect(answer.status == 503 && answer.body.contains("etcdserver: no leader"))
            // The watch that asked for no leader is there, and tells what comes when there is one again.
            let again = try cluster.start(1)
            _ = try await again.put("a", "2")
            #expect(try await patient.events(1).map(\.text) == ["a=2"])
            await again.stop()
        }
        await members[0].stop()
    }

    /// What a stream with one request ends with.
    private static func end<Request: Message, Reply: Message>(
        _ client: GRPCClient, _ path: String, _ request: Request, _: Reply.Type
    ) async throws -> EtcdError? {
        do {
            try await client.bidirectional(
                path, request: Request.self, reply: Reply.self,
                options: GRPCCallOptions(timeout: .seconds(60), metadata: wantsLeader)
            ) { call in
                try await call.requests.send(request)
                // A server stream has all that it needs, and the others would end with their requests.
                if path.hasSuffix("Observe") { call.finishSending() }
                while try await call.replies.next() != nil {}
            }
            return nil
        } catch let error as GRPCError {
            return EtcdError(error.code, error.message)
        }
    }
}
