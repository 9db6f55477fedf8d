import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("Quota") struct WriteQuotaTests {
    @Test("At the quota, writes that add data are rejected until space is freed and the alarm disarmed")
    func quota() async throws {
        try await TestCluster.with(members: 1, { $0.quotaBytes = 100_000 }) { members in
            let member = members[0]
            let value = String(repeating: "x", count: 1_000)
            var written = 0
            let rejected = await #expect(throws: GRPCError.self) {
                while written < 1_000 {
                    _ = try await member.put("k", value)
                    written += 1
                }
            }
            #expect(rejected?.code == .resourceExhausted)
            #expect(rejected?.message == EtcdError.noSpace.message)
            #expect(written > 20)
            func alarm(
                _ action: EtcdAlarmRequest.AlarmAction, by id: UInt64 = 0
            ) async throws -> [EtcdAlarmMember] {
                let response: EtcdAlarmResponse = try await member.call(
                    "\(EtcdService.maintenance)/Alarm",
                    EtcdAlarmRequest.with {
                        $0.action = action
                        $0.alarm = action == .get ? .none : .nospace
                        $0.memberID = id
                    })
                return response.alarms
            }
            try await eventually { try await alarm(.get).map(\.alarm) == [.nospace] }
            await #expect(throws: EtcdError.self) { try await ReadinessCheck.writable.run(member.server.member) }
            // A small write is rejected too, now that the alarm is raised.
            await #expect(throws: GRPCError.self) { _ = try await member.put("small", "") }
            #expect(try await member.value("k") == value)
            let revision = try await member.range("k").header.revision
            let _: EtcdCompactionResponse = try await member.call(
                "\(EtcdService.kv)/Compact", EtcdCompactionRequest.with { $0.revision = revision })
            #expect(try await alarm(.deactivate, by: alarm(.get)[0].memberID).count == 1)
            _ = try await member.put("k", value)
        }
    }

    @Test("A member raises the alarm for all when another one accepts a write beyond its smaller quota")
    func smallerQuota() async throws {
        try await TestCluster.with(members: 2) { settings in
            settings.quotaBytes = settings.name == "m1" ? 100_000 : 1 << 30
        } _: { members in
            let value = String(repeating: "x", count: 10_000)
            // Deletions raise no alarm, so that the cluster can recover.
            try await eventually {
                try await members[0].failure { _ = try await members[0].put("k", value) } == .noSpace
            }
            let response: EtcdAlarmResponse = try await members[0].call(
                "\(EtcdService.maintenance)/Alarm", EtcdAlarmRequest())
            #expect(response.alarms.map(\.memberID) == [try await members[1].server.member.id])
        }
    }
}
