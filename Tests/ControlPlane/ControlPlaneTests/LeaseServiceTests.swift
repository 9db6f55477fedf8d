import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Lease service") struct LeaseServiceTests {
    @Test("Revoking a lease deletes its keys, and the responses match etcd's")
    func life() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let start = ContinuousClock.now
            let grant = try await member.grant(ttl: 100)
            #expect(grant.id > 0 && grant.ttl == 100)
            _ = try await member.put("a", "1", lease: grant.id)
            let left = try await member.timeToLive(grant.id)
            let least: Int64 = 99 - (ContinuousClock.now - start).components.seconds
            #expect(left.grantedTtl == 100 && (least...100).contains(left.ttl) && left.keys == [Data("a".utf8)])
            let _: EtcdLeaseRevokeResponse = try await member.call(
                "\(EtcdService.lease)/LeaseRevoke", EtcdLeaseRevokeRequest.with { $0.id = grant.id })
            #expect(try await member.value("a") == nil)
            #expect(try await member.timeToLive(grant.id).ttl == -1)
            await #expect(throws: GRPCError.self) { try await member.put("a", "1", lease: grant.id) }
            await #expect(throws: GRPCError.self) { try await member.grant(ttl: 9_000_000_001) }
        }
    }

    @Test("A lease expires unless it is kept alive")
    func expiry() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            // Longer than a busy machine stalls. Without keep-alives, `kept` would end first.
            let (kept, short) = (try await member.grant(ttl: 3), try await member.grant(ttl: 3))
            _ = try await member.put("short", "1", lease: short.id)
            _ = try await member.put("kept", "1", lease: kept.id)
            try await member.keepAlive { alive in
                try await eventually {
                    let seconds = try await alive(kept.id)
                    #expect(seconds == 3)
                    return try await member.value("short") == nil
                }
                #expect(try await member.value("kept") == "1")
                let seconds = try await alive(short.id)
                #expect(seconds == 0)
            }
        }
    }

    @Test("An expiry that a former leader proposes is ignored")
    func staleEnd() throws {
        var machine = ControlMachine(
            cluster: ClusterMembership([.init(id: 9, name: "m", peerURLs: ["http://127.0.0.1:1"])]))
        try machine.store.grant(LeaseID(5), ttlSeconds: 10, at: .zero)
        let end = ControlCommand.expire(LeaseID(5), Term(3)).encoded()
        let late = machine.apply(end[...], at: LogIndex(2), term: Term(4))
        #expect(throws: EtcdError.notLeader) { try late.result.get() }
        #expect(machine.store.lease(LeaseID(5)) != nil)
        _ = machine.apply(end[...], at: LogIndex(3), term: Term(3))
        #expect(machine.store.lease(LeaseID(5)) == nil)
    }

    @Test("Many keep-alives on one stream all get a response")
    func many() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let id = try await member.grant(ttl: 60).id
            try await member.client.bidirectional(
                "\(EtcdService.lease)/LeaseKeepAlive", request: EtcdLeaseKeepAliveRequest.self,
                reply: EtcdLeaseKeepAliveResponse.self, options: GRPCCallOptions(timeout: .seconds(60))
            ) { call in
                for _ in 0..<2_000 { try await call.requests.send(.with { $0.id = id }) }
                call.finishSending()
                var answers = 0
                while let answer = try await call.replies.next() {
                    #expect(answer.ttl == 60)
                    answers += 1
                }
                #expect(answers == 2_000)
            }
        }
    }

    @Test("Followers ask the leader, and a new leader restarts every lease")
    func cluster() async throws {
        try await TestCluster.with(members: 3) { members in
            let id = try await members[0].grant(ttl: 30).id
            for member in members {
                #expect(try await member.timeToLive(id).grantedTtl == 30)
                try await member.keepAlive { alive in
                    let seconds = try await alive(id)
                    #expect(seconds == 30)
                }
            }
            let leader = try await members[0].server.member.node.standing.leader
            for member in members where try await member.server.member.node.id == leader { await member.stop() }
            for member in members where try await member.server.member.node.id != leader {
                // A write waits for the new leader, whereas a request that was sent to the old one fails.
                _ = try await member.put("a", "1")
                try await eventually { try await member.timeToLive(id).ttl >= 25 }
            }
        }
    }
}

extension TestMember {
    func grant(ttl: Int64, id: Int64 = 0) async throws -> EtcdLeaseGrantResponse {
        try await call(
            "\(EtcdService.lease)/LeaseGrant",
            EtcdLeaseGrantRequest.with {
                $0.ttl = ttl
                $0.id = id
            })
    }

    func timeToLive(_ id: Int64) async throws -> EtcdLeaseTimeToLiveResponse {
        try await call(
            "\(EtcdService.lease)/LeaseTimeToLive",
            EtcdLeaseTimeToLiveRequest.with {
                $0.id = id
                $0.keys = true
            })
    }

    /// - Parameter body: gets a function that renews a lease and returns its TTL in seconds.
    func keepAlive(_ body: ((Int64) async throws -> Int64) async throws -> Void) async throws {
        try await client.bidirectional(
            "\(EtcdService.lease)/LeaseKeepAlive", request: EtcdLeaseKeepAliveRequest.self,
            reply: EtcdLeaseKeepAliveResponse.self, options: GRPCCallOptions(timeout: .seconds(60))
        ) { call in
            try await body { id in
                try await call.requests.send(.with { $0.id = id })
                return try await call.replies.next()?.ttl ?? -2
            }
            call.finishSending()
        }
    }
}
