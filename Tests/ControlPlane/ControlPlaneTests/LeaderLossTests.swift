import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import Testing

@testable import ApusControlPlane

/// Callers that require a leader (`hasleader`) get an error when their member loses it, so that they can fail over.
@Suite("Without a leader", .timeLimit(.minutes(2))) struct LeaderLossTests {
    private static let wantsLeader: GRPCMetadata = ["hasleader": "true"]

    @Test("Streams that require a leader end when it is lost, others continue, and calls fail immediately")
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
        try await members[0].watch { tolerant in
            try await tolerant.create("a")
            _ = try await tolerant.next()
            let client = members[0].client
            async let ends = [
                Self.end(client, "\(EtcdService.watch)/Watch", watch, EtcdWatchResponse.self),
                Self.end(client, "\(EtcdService.lease)/LeaseKeepAlive", keepAlive, EtcdLeaseKeepAliveResponse.self),
                Self.end(client, "\(EtcdService.election)/Observe", observed, EtcdLeaderResponse.self),
            ]
            async let stopped: Void = members[1].stop()
            #expect(try await ends == [.noLeader, .noLeader, .noLeader])
            await stopped
            let rejection = try await members[0].failure {
                let request = EtcdRangeRequest.with {
                    $0.key = Data("a".utf8)
                    $0.serializable = true
                }
                let _: EtcdRangeResponse = try await members[0].call(
                    "\(EtcdService.kv)/Range", request, metadata: Self.wantsLeader)
            }
            #expect(rejection == .noLeader)
            let answer = try await members[0].json(
                "kv/range", #"{"key":"YQ==","serializable":true}"#, headers: "Grpc-Metadata-Hasleader: true\r\n")
            #expect(answer.status == 503 && answer.body.contains("etcdserver: no leader"))
            // The watch that did not require a leader stays open, and delivers events once there is a leader again.
            let again = try cluster.start(1)
            _ = try await again.put("a", "2")
            #expect(try await tolerant.events(1).map(\.text) == ["a=2"])
            await again.stop()
        }
        await members[0].stop()
    }

    /// Returns the error that ends a stream with one request.
    private static func end<Request: Message, Reply: Message>(
        _ client: GRPCClient, _ path: String, _ request: Request, _: Reply.Type
    ) async throws -> EtcdError? {
        do {
            try await client.bidirectional(
                path, request: Request.self, reply: Reply.self,
                options: GRPCCallOptions(timeout: .seconds(60), metadata: wantsLeader)
            ) { call in
                try await call.requests.send(request)
                // A server stream needs no further request. The other streams stay open, because half-closing would end
                // them.
                if path.hasSuffix("Observe") { call.finishSending() }
                while try await call.replies.next() != nil {}
            }
            return nil
        } catch let error as GRPCError {
            return EtcdError(error.code, error.message)
        }
    }
}
