import ApusPrimitives
import TestSupport
import Testing

@testable import ApusApp

struct PartitionListTests {
    @Test func `the list and the metric show why a partition serves nobody`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let process = try await BankProcess.start("a", of: bank)
        try await bank.expectListing(of: 1, " 256 ", " stable ", "My-App-a@")
        #expect(process.owner.unservedSlots() == [1: 0])
        let table = try await bank.layout.describePartitions(bank.settings)
        #expect(table.prefixMatch(of: /PARTITION +LOCATION +SLOTS +EPOCH +STATE +OWNER\n/) != nil)

        let control = try #require(process.runtime.data.partitions).control
        process.obstruct(with: "the key is missing")
        try await control.execute("DELETE FROM apus_partition_slots WHERE slot < 3")
        try await control.execute("UPDATE apus_partition SET owner_epoch = owner_epoch + 1")
        try await bank.expectListing(of: 1, "unserved: its owner cannot take it over: the key is missing", "My-App-a@")
        #expect(process.owner.unservedSlots() == [1: 256])

        process.obstruct(with: nil)
        try await bank.expectListing(of: 1, " 253 ", "unserved: no partition serves 3 of its slots")
        try await eventually { process.owner.unservedSlots() == [1: 3] }

        await process.stop()
        try await bank.expectListing(of: 1, "unserved: no owner")
    }

    @Test func `a silent owner is named, and so is one of 0.2.0`() {
        var report = OwnerReport(process: "a", host: "one", isEmbedded: false)
        report.partitions = [1: .init(epoch: 4)]
        report.leases = [1: "a", 2: "old"]
        let silent = PartitionOwnership(of: 1, in: [(report, .seconds(12))])
        #expect(silent.owner == "a@one" && silent.cause == "its owner has been silent for 12 s")
        let old = PartitionOwnership(of: 2, in: [(report, .zero)])
        #expect(old.owner == "old" && old.cause == nil)
        #expect(PartitionOwnership(of: 3, in: [(report, .zero)]).cause == "no owner")
        #expect(PartitionOwnership(of: 1, in: nil).cause == nil)
        report.partitions[1]?.problem = "it is full"
        #expect(
            PartitionOwnership(of: 1, in: [(report, .zero)]).cause == "its owner cannot use its database: it is full")
    }
}
