import ApusEtcdAPI
import ApusNode
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

/// A member whose disk is not mounted finds an empty directory, while its flags still ask for a new cluster.
@Suite("A founder without its data", .timeLimit(.minutes(2))) struct LostDataTests {
    private func startError(_ settings: ControlPlaneSettings) async throws -> String {
        let member = try TestMember.start(settings)
        defer { #expect(!FileManager.default.fileExists(atPath: "\(settings.dataFolder)/identity")) }
        do {
            _ = try await member.server.clientAddress
            await member.stop()
            return "it serves"
        } catch {
            await member.stop()
            return "\(error)"
        }
    }

    @Test("It does not start with an empty store while its cluster is running")
    func lostDisk() async throws {
        let cluster = try await TestCluster(members: 3)
        let members = try (0..<3).map(cluster.start)
        for member in members { try await member.server.waitUntilJoined() }
        _ = try await members[0].put("a", "b")
        await members[2].stop()
        let folder = cluster.settings[2].dataFolder
        try FileManager.default.moveItem(atPath: folder, toPath: "\(folder).unmounted")

        // Older than what the cluster has.
        try FileManager.default.createDirectory(
            atPath: "\(folder).etcd/member/snap", withIntermediateDirectories: true)
        let message = try await startError(cluster.settings[2])
        #expect(message.contains(" has already been bootstrapped, and \(folder) has no data: is a disk not mounted?"))

        try FileManager.default.moveItem(atPath: "\(folder).unmounted", toPath: folder)
        let again = try cluster.start(2)
        #expect(try await again.value("a") == "b")
        for member in [members[0], members[1], again] { await member.stop() }
    }

    @Test("It does not start with an empty store after its removal from the cluster")
    func removed() async throws {
        let cluster = try await TestCluster(members: 3) { $0.strictReconfigurationCheck = false }
        let members = try (0..<3).map(cluster.start)
        for member in members { try await member.server.waitUntilJoined() }
        let id = try await members[2].server.member.id
        let _: EtcdMemberRemoveResponse = try await members[0].call(
            "\(EtcdService.cluster)/MemberRemove", EtcdMemberRemoveRequest.with { $0.id = id })
        await members[2].stop()
        // Either member may respond first, so both must have applied the removal.
        for member in members[0...1] { _ = try await member.put("a", "b") }
        try FileManager.default.removeItem(atPath: cluster.settings[2].dataFolder)
        #expect(try await startError(cluster.settings[2]).hasPrefix("member \(id.hex) was removed from its cluster"))
        for member in members[0...1] { await member.stop() }
    }

    @Test("It does not found a new cluster with members of an existing one")
    func otherCluster() async throws {
        let cluster = try await TestCluster(members: 2)
        var alone = cluster.settings[0]
        alone.initialCluster = [alone.initialCluster[0]]
        let founder = try TestMember.start(alone)
        _ = try await founder.put("a", "b")
        let url = alone.initialAdvertisePeerURLs[0]
        #expect(try await startError(cluster.settings[1]).hasPrefix("\(url) is in another cluster than the one in"))
        await founder.stop()
    }

    @Test("A member that waits for the others serves nothing from a store that it has not replayed")
    func beforeJoining() async throws {
        let cluster = try await TestCluster(members: 2)
        let members = try (0..<2).map(cluster.start)
        _ = try await members[0].put("a", "b")
        for member in members { await member.stop() }

        let first = try cluster.start(0)
        async let early = first.range("a") { $0.serializable = true }
        _ = try await first.server.clientAddress
        let second = try cluster.start(1)
        #expect(try await early.kvs.count == 1)
        for member in [first, second] { await member.stop() }
    }

    @Test("A restarted member responds to inquiries with its latest members, not with the founders")
    func introduction() async throws {
        let cluster = try await TestCluster()
        let member = try cluster.start()
        try await member.server.waitUntilJoined()
        for number in 0..<100 { _ = try await member.put("\(number)", "") }
        await member.stop()

        let again = try cluster.start()
        let address = try ServiceURL(cluster.settings[0].initialAdvertisePeerURLs[0]).authority
        var answer: [UInt8]?
        try await eventually {
            answer = try? await TCPTransport.inquire(at: address, settings: cluster.settings[0].peerConnections)
            return answer != nil
        }
        let reported = try ClusterIntroduction(decoding: #require(answer)).members.members
        #expect(reported.map(\.clientURLs) == [cluster.settings[0].advertiseClientURLs])
        await again.stop()
    }
}
