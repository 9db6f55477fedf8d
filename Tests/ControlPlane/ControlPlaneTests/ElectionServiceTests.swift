import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Election service") struct ElectionServiceTests {
    @Test("The first candidate is elected, proclaims and resigns, the next one follows, and observers see it")
    func election() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let (first, second) = (try await member.grant(ttl: 60).id, try await member.grant(ttl: 60).id)
            let name = EtcdLeaderRequest.with { $0.name = Data("e".utf8) }
            do {
                let _: EtcdLeaderResponse = try await member.call("\(EtcdService.election)/Leader", name)
                Issue.record("somebody is elected")
            } catch let error as GRPCError {
                #expect(error.code == .unknown && error.message == "election: no leader")
            }
            try await member.client.serverStream(
                "\(EtcdService.election)/Observe", name, reply: EtcdLeaderResponse.self,
                options: GRPCCallOptions(timeout: .seconds(60))
            ) { seen in
                let leader = try await member.campaign(first, "one").leader
                #expect(try await seen.next()?.kv.value == Data("one".utf8))
                async let next = member.campaign(second, "two")
                try await eventually { try await member.range("e/", end: "e0").count == 2 }
                let _: EtcdProclaimResponse = try await member.call(
                    "\(EtcdService.election)/Proclaim",
                    EtcdProclaimRequest.with {
                        $0.leader = leader
                        $0.value = Data("one again".utf8)
                    })
                #expect(try await seen.next()?.kv.value == Data("one again".utf8))
                let _: EtcdResignResponse = try await member.call(
                    "\(EtcdService.election)/Resign", EtcdResignRequest.with { $0.leader = leader })
                #expect(try await next.leader.lease == second)
                #expect(try await seen.next()?.kv.value == Data("two".utf8))
            }
        }
    }

    @Test(arguments: [false, true])
    func `a candidate whose key is deleted while it waits is not elected`(isKeyCreatedAgain: Bool) async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let (first, lost) = (try await member.grant(ttl: 60).id, try await member.grant(ttl: 60).id)
            _ = try await member.campaign(first, "leader")
            let waiting = Task { try await member.campaign(lost, "lost") }
            try await eventually { try await member.range("e/", end: "e0").count == 2 }
            try await member.revoke(lost)
            if isKeyCreatedAgain { _ = try await member.put("e/" + String(lost, radix: 16), "newer") }
            try await member.revoke(first)

            let error = await #expect(throws: GRPCError.self) { try await waiting.value }
            #expect(error?.code == .unknown && error?.message == "election: not leader")
        }
    }
}

extension TestMember {
    fileprivate func campaign(_ lease: Int64, _ value: String) async throws -> EtcdCampaignResponse {
        try await call(
            "\(EtcdService.election)/Campaign",
            EtcdCampaignRequest.with {
                $0.name = Data("e".utf8)
                $0.lease = lease
                $0.value = Data(value.utf8)
            })
    }

    fileprivate func revoke(_ lease: Int64) async throws {
        let _: EtcdLeaseRevokeResponse = try await call(
            "\(EtcdService.lease)/LeaseRevoke", EtcdLeaseRevokeRequest.with { $0.id = lease })
    }
}
