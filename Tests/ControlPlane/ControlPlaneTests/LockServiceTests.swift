import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Lock service") struct LockServiceTests {
    private func lock(_ member: TestMember, _ name: String, _ lease: Int64) async throws -> EtcdLockResponse {
        try await member.call(
            "\(EtcdService.lock)/Lock",
            EtcdLockRequest.with {
                $0.name = Data(name.utf8)
                $0.lease = lease
            })
    }

    @Test("A lock has one owner at a time, in the order in which they came; its key is the name and the lease")
    func lock() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let (first, second) = (try await member.grant(ttl: 60).id, try await member.grant(ttl: 60).id)
            let mine = try await lock(member, "l", first)
            #expect(mine.key == Data("l/\(String(first, radix: 16))".utf8))
            #expect(try await lock(member, "l", first).key == mine.key)
            async let waiting = lock(member, "l", second)
            try await eventually { try await member.range("l/", end: "l0").count == 2 }
            let _: EtcdUnlockResponse = try await member.call(
                "\(EtcdService.lock)/Unlock", EtcdUnlockRequest.with { $0.key = mine.key })
            #expect(try await waiting.key == Data("l/\(String(second, radix: 16))".utf8))
        }
    }

    @Test("A caller that stops waiting for a lock leaves the queue; the owner's key stays")
    func cancelled() async throws {
        try await TestCluster.with { members in
            let member = members[0]
            let (first, second) = (try await member.grant(ttl: 60).id, try await member.grant(ttl: 60).id)
            _ = try await lock(member, "l", first)
            let waiting = Task { try await lock(member, "l", second) }
            try await eventually { try await member.range("l/", end: "l0").count == 2 }
            waiting.cancel()
            try await eventually { try await member.range("l/", end: "l0").count == 1 }
            #expect(try await member.value("l/\(String(first, radix: 16))") != nil)
        }
    }
}
