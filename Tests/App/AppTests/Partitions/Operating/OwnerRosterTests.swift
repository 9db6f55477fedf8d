import ApusCoordination
import ApusKV
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct OwnerRosterTests {
    @Test(.tags(.prove)) func `the later of two processes with different control planes stops`() async throws {
        let bank = try await PartitionedBank(onServer: true)
        let shared = try await EtcdServer(.apus())
        let other = try await EtcdServer(.apus())
        let first = try await BankProcess.start("a", of: bank, controlPlane: shared)
        try await first.waitForOwnership()
        try await BankProcess.start("b", of: bank).expectStop(saying: "because APUS_ENDPOINTS is not set")
        try await BankProcess.start("c", of: bank, controlPlane: other).expectStop(saying: "with another control plane")
        #expect(first.epochs == [1: 1] && first.error == nil)
        await first.stop()

        let alone = try await BankProcess.start("b", of: bank)
        try await alone.waitForOwnership()
        try await BankProcess.start("a", of: bank, controlPlane: shared).expectStop(
            saying: "without APUS_ENDPOINTS; stop it")
        try await BankProcess.start("d", of: bank).expectStop(saying: "My-App-b@")
        #expect(alone.epochs == [1: 2] && alone.error == nil)
        await alone.stop()
    }

    @Test(.tags(.prove)) func `a killed process is replaced, whatever the control plane`() async throws {
        let bank = try await PartitionedBank(onServer: true)
        let shared = try await EtcdServer(.apus())
        for name in ["a", "a", "b"] {
            let process = try await BankProcess.start(name, of: bank)
            try await process.waitForOwnership()
            await process.kill()
        }
        let first = try await BankProcess.start("b", of: bank, controlPlane: shared)
        try await first.waitForOwnership()
        #expect(first.epochs == [1: 4])

        // A wiped control plane is still that of the running process.
        _ = try await first.runtime.store.delete(DeleteRangeRequest(.prefix(Bytes("apus/"))))
        let second = try await BankProcess.start("c", of: bank, controlPlane: shared)
        let roster = OwnerRoster(set: try #require(first.runtime.data.partitions))
        try await eventually { try await roster.reports()?.count == 2 || second.error != nil }
        #expect(first.error == nil && second.error == nil)
        await second.stop()
        await first.stop()
    }

    @Test func `a process that was taken for dead stops`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let process = try await BankProcess.start("a", of: bank)
        try await process.waitForOwnership()
        let set = try await PartitionSet(existing: bank.layout, settings: bank.settings)
        defer { set.control.close() }
        let roster = OwnerRoster(set: set)
        let rival = OwnerReport(process: "rival", host: "elsewhere", isEmbedded: false, controlPlane: "other")
        var seen: [OwnerRoster.Entry] = []
        try await eventually {
            seen = try await roster.enter(rival, dead: seen, isStarting: true)
            return seen.isEmpty
        }
        try await eventually { try await roster.beat(rival) && process.error != nil }
        #expect(process.error?.hasPrefix("rival@elsewhere is running this deployment") == true)
    }
}
