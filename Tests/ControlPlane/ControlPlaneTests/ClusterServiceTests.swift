import ApusEtcdAPI
import ApusGRPC
import Foundation
import Logging
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Cluster service") struct ClusterServiceTests {
    /// Retries `body`, because etcd accepts a change only once the other members have been in contact for a while.
    private func insist<Reply>(_ body: () async throws -> Reply) async throws -> Reply {
        var reply: Reply?
        try await eventually {
            do {
                reply = try await body()
                return true
            } catch let error as GRPCError where error.code == .unavailable {
                return false
            }
        }
        return try #require(reply)
    }

    private func members(_ member: TestMember) async throws -> [EtcdMember] {
        let response: EtcdMemberListResponse = try await member.call(
            "\(EtcdService.cluster)/MemberList", EtcdMemberListRequest.with { $0.linearizable = true })
        return response.members
    }

    @Test(
        "A member joins with the log of the cluster, votes, and takes over when the founder goes; the removed one ends")
    func join() async throws {
        let cluster = try await TestCluster(members: 2)
        // The first founds a cluster alone, the second is to join it.
        var alone = cluster.settings[0]
        alone.initialCluster = [alone.initialCluster[0]]
        let founder = try TestMember.start(alone)
        for number in 0..<50 { _ = try await founder.put("k\(number)", "v") }
        let own = try await members(founder)
        #expect(own.map(\.name) == ["m0"])

        let added: EtcdMemberAddResponse = try await insist {
            try await founder.call(
                "\(EtcdService.cluster)/MemberAdd",
                EtcdMemberAddRequest.with { $0.peerUrls = cluster.settings[1].initialAdvertisePeerURLs })
        }
        #expect(added.members.count == 2)
        var joining = cluster.settings[1]
        joining.isNew = false
        let joiner = try TestMember.start(joining)
        #expect(try await joiner.value("k49") == "v")
        try await eventually { try await members(founder).map(\.name).sorted() == ["m0", "m1"] }
        #expect(try await members(joiner).first { $0.name == "m1" }?.id == added.member.id)

        // Its data directory now determines its identity, so the flags are ignored.
        await joiner.stop()
        joining.isNew = true
        joining.initialCluster = []
        let again = try TestMember.start(joining)
        _ = try await again.put("after", "restart")

        let _: EtcdMemberRemoveResponse = try await insist {
            try await again.call(
                "\(EtcdService.cluster)/MemberRemove", EtcdMemberRemoveRequest.with { $0.id = own[0].id })
        }
        #expect(try await members(again).map(\.name) == ["m1"])
        _ = try await again.put("alone", "now")
        #expect(try await again.value("k0") == "v")
        await founder.stop()
        await again.stop()
    }

    @Test("Removing the leader through a follower completes before an election could")
    func leaderLeaves() async throws {
        try await TestCluster.with(members: 3) { settings in
            settings.electionTimeout = .seconds(4)
            // A leader steps down when a sync takes ten heartbeats.
            settings.heartbeatInterval = .milliseconds(250)
        } _: { members in
            _ = try await members[0].put("a", "b")
            let status: EtcdStatusResponse = try await members[0].call(
                "\(EtcdService.maintenance)/Status", EtcdStatusRequest())
            let list = try await self.members(members[0])
            let leader = try #require(list.first { $0.id == status.leader })
            let follower = try #require(zip(members, 0...).first { "m\($0.1)" != leader.name }?.0)
            let clock = ContinuousClock()
            let start = clock.now
            let removed: EtcdMemberRemoveResponse = try await insist {
                try await follower.call(
                    "\(EtcdService.cluster)/MemberRemove", EtcdMemberRemoveRequest.with { $0.id = leader.id })
            }
            _ = try await follower.put("a", "c")
            #expect(clock.now - start < .seconds(4))
            #expect(removed.members.map(\.id) == list.map(\.id).filter { $0 != leader.id })
        }
    }

    @Test("A change that risks the quorum is rejected, unless the check is off", arguments: [true, false])
    func strict(isStrict: Bool) async throws {
        try await TestCluster.with(members: 2) { settings in
            settings.strictReconfigurationCheck = isStrict
        } _: { members in
            func add(_ url: String) async throws {
                let _: EtcdMemberAddResponse = try await members[0].call(
                    "\(EtcdService.cluster)/MemberAdd", EtcdMemberAddRequest.with { $0.peerUrls = [url] })
            }
            try await insist { try await add("http://127.0.0.1:1") }
            // Two of three have started. Another one would make that two of four.
            do {
                try await add("http://127.0.0.1:2")
                #expect(!isStrict)
            } catch let error as GRPCError {
                #expect(isStrict)
                #expect(EtcdError(error.code, error.message) == .notEnoughStartedMembers)
            }
        }
    }

    @Test("An unexpected member that tries to join gets the reason for its rejection")
    func uninvited() async throws {
        let cluster = try await TestCluster(members: 2)
        var alone = cluster.settings[0]
        alone.initialCluster = [alone.initialCluster[0]]
        let founder = try TestMember.start(alone)
        _ = try await founder.put("a", "b")
        var stranger = cluster.settings[1]
        stranger.isNew = false
        let plan = ClusterPlan.self
        let error = await #expect(throws: ControlPlaneError.self) {
            try await plan.make(stranger, timeout: .zero, logger: .init(label: "test"))
        }
        #expect(error?.code == .cannotJoin)
        #expect(error?.message.contains("member count is unequal") == true, "\(String(describing: error))")
        await founder.stop()
    }

    @Test("A learner rejects all calls except those that it can serve locally")
    func learner() async throws {
        let cluster = try await TestCluster(members: 2)
        var alone = cluster.settings[0]
        alone.initialCluster = [alone.initialCluster[0]]
        let founder = try TestMember.start(alone)
        _ = try await founder.put("a", "1")
        let _: EtcdMemberAddResponse = try await insist {
            try await founder.call(
                "\(EtcdService.cluster)/MemberAdd",
                EtcdMemberAddRequest.with {
                    $0.peerUrls = cluster.settings[1].initialAdvertisePeerURLs
                    $0.isLearner = true
                })
        }
        var joining = cluster.settings[1]
        joining.isNew = false
        let learner = try TestMember.start(joining)
        try await eventually { try await learner.range("a") { $0.serializable = true }.kvs.count == 1 }
        let rejection = EtcdError(.unavailable, "etcdserver: rpc not supported for learner")
        #expect(try await learner.failure { _ = try await learner.put("a", "2") } == rejection)
        #expect(try await learner.failure { _ = try await learner.value("a") } == rejection)
        let stream = try await learner.failure {
            try await learner.watch { watch in
                try await watch.create("a")
                _ = try await watch.next()
            }
        }
        #expect(stream == rejection)
        // A client of the JSON gateway gets the same error.
        let text = #"{"error":"\#(rejection)","code":14,"message":"\#(rejection)"}"#
        for (path, body) in [("kv/put", #"{"key":"YQ=="}"#), ("kv/range", #"{"key":"YQ=="}"#), ("watch", "{}")] {
            let answer = try await learner.json(path, body)
            #expect(answer.status == 503 && answer.body.contains("rpc not supported for learner"), "\(path)")
            if path != "watch" { #expect(answer.body == text) }
        }
        #expect(try await learner.json("kv/range", #"{"key":"YQ==","serializable":true}"#).status == 200)
        await learner.stop()
        await founder.stop()
    }
}
