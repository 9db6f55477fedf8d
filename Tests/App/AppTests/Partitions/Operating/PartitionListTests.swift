import ApusKV
import ApusPrimitives
import Foundation
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusCoordination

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

    @Test func `a registration from before a crash does not make the process ready`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let settings = RuntimeSettings(
            instances: bank.layout.schemas.map { ComponentInstance($0.name) }, data: bank.settings)
        let runtime = try await AppRuntime(bank.layout, subscriptions: [], settings: settings, logger: logger)
        let names = settings.instances.map(\.component)
        let ports: @Sendable () -> [Int] = { names.flatMap { runtime.directory.instances(of: $0).map(\.port) } }
        var metadata = PartitionLabel(number: 1, epoch: 0, slots: []).metadata
        metadata["partition.process"] = "crashed"
        for name in names {
            let old = ServiceInstance(service: name, id: "\(name)-1-p1", host: "127.0.0.1", port: 1, metadata: metadata)
            _ = try await runtime.store.put(old.key, Bytes(Array(JSONEncoder().encode(old))))
        }
        let owner = try #require(
            runtime.partitionOwner { runtime, instances in
                for instance in instances { try await runtime.add(instance) { _ in } }
            })
        let late = owner.starting { try await eventually { ports() == [1, 1] } }
        let running = Task { try await ServiceGroup(services: runtime.sharedServices + [late], logger: logger).run() }

        try await runtime.waitUntilReady()
        #expect(ports().count == 2 && !ports().contains(1))
        running.cancel()
        _ = await running.result
        await runtime.close()
    }

    @Test func `a silent owner is named`() {
        var report = OwnerReport(process: "a", host: "one", isEmbedded: false)
        report.partitions = [1: .init(epoch: 4)]
        let silent = PartitionOwnership(of: 1, in: [(report, .seconds(12))])
        #expect(silent.owner == "a@one" && silent.cause == "its owner has been silent for 12 s")
        #expect(PartitionOwnership(of: 3, in: [(report, .zero)]).cause == "no owner")
        #expect(PartitionOwnership(of: 1, in: nil).cause == nil)
        report.partitions[1]?.problem = "it is full"
        #expect(
            PartitionOwnership(of: 1, in: [(report, .zero)]).cause == "its owner cannot use its database: it is full")
    }
}
