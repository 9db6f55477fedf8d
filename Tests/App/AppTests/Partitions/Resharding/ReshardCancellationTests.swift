import ArgumentParser
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct ReshardCancellationTests {
    @Test func `switched slots stay, and the other moves are undone`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        try await bank.run { runtime in
            try await bank.deposit()
            try await bank.copy(to: bank.directory.file("second"), in: runtime)
            try await bank.switchAllButOne(in: runtime)
            // The copy of a receipt can be ahead of that of its deposit.
            try await bank.query("DELETE FROM coins WHERE deposit = 255", at: 2)
            try await bank.query("DELETE FROM deposits WHERE id = 255", at: 2)
            async let follower: Void = expectAppError("has cancelled") { try await bank.reshard() }
            try await eventually { bank.output.contains("Moving 128") }
            try await bank.reshard("--cancel")
            await follower
            #expect(bank.output.contains("The resharding is cancelled. The partitions are: 1, 2."))
            try await bank.waitFor(slots: [129, 127])
            try await bank.deposit([255], offset: 1_000)
            try await bank.waitFor([0, 255, 1_255], at: 1)
            try await bank.waitFor([128, 200], at: 2)
            #expect(try await bank.query("SELECT 1 FROM apus_partition_changes", at: 1).isEmpty)

            try await bank.begin("--remove", "2")
            try await bank.waitFor([0, 128, 200, 255, 1_255], at: 1)
            for _ in 1...2 { try await bank.reshard("--cancel") }
            #expect(bank.output.hasSuffix("Nothing to do. The partitions are: 1, 2.\n"))
            try await bank.waitFor(slots: [129, 127])
            try await bank.waitFor([0, 255, 1_255], at: 1)

            try await bank.deposit([128], offset: 1_000)
            try await bank.holdSwitches(false, in: runtime)
            try await bank.reshard("--to", "1")
            try await bank.waitFor([0, 128, 200, 255, 1_128, 1_255], at: 1)
        }
    }

    @Test func `a lost partition without slots is given up while no process runs`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let lost: String = bank.directory.file("second")
        try await bank.run { runtime in
            try await bank.deposit()
            try await bank.holdSwitches(true, in: runtime)
            try await bank.begin("--add", lost, "--add", bank.directory.file("third"))
            try await bank.waitFor([200, 255], at: 3)
        }
        try FileManager.default.removeItem(atPath: lost)
        async let cancelled: Void = bank.reshard("--cancel")
        try await eventually { bank.output.contains("Partition 2 was given up") }
        // A failover of the first partition must not resume the moves.
        let set = try await PartitionSet(existing: bank.layout, settings: bank.settings)
        #expect(try await set.snapshot(of: 3).catalog?.isHalted == true)
        set.control.close()
        try await bank.layout.backup(bank.settings, to: bank.directory.file("backup")) { _ in }
        try await bank.run { _ in
            try await eventually { bank.output.contains("The resharding is cancelled. The partitions are: 1.") }
            try await bank.waitFor(slots: [256])
        }
        try await cancelled
        #expect(bank.output.contains("Partition 3 was removed"))
    }

    @Test(.tags(.prove)) func `a lost partition with slots is given up only with its writes`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let lost: String = bank.directory.file("second")
        try await bank.run { runtime in
            try await bank.deposit()
            try await bank.copy(to: lost, in: runtime)
            try await bank.switchAllButOne(in: runtime)
            try await bank.deposit([128], offset: 1_000)
        }
        try FileManager.default.removeItem(atPath: lost)
        await expectAppError("add --accept-loss") { try await bank.reshard("--cancel") }
        async let cancelled: Void = bank.reshard("--cancel", "--accept-loss")
        try await eventually { bank.output.contains("Its writes to the slots 128-254 are lost.") }
        try await bank.run { _ in
            try await eventually { bank.output.contains("The resharding is cancelled") }
            try await bank.waitFor(slots: [256])
            try await bank.waitFor([0, 128, 200, 255], at: 1)
        }
        try await cancelled
    }

    @Test(.tags(.prove)) func `a resharding to a killed server is cancelled, and the server can be added again`()
        async throws
    {
        let bank = try await PartitionedBank(onServer: true)
        let server = try await PostgresServer(["fsync = off"])
        try await bank.run { runtime in
            try await bank.deposit()
            try await bank.copy(to: server.url(), in: runtime)
            try await server.kill()
            try await bank.reshard("--cancel")
            #expect(bank.output.contains("Partition 2 was given up"))
            try await bank.waitFor(slots: [256])
            try await bank.layout.backup(bank.settings, to: bank.directory.file("backup")) { _ in }

            try await server.start()
            try await bank.deposit([255], offset: 1_000)
            try await bank.holdSwitches(false, in: runtime)
            try await bank.reshard("--add", server.url())
            try await bank.waitFor([128, 200, 255, 1_255], at: 3)
        }
    }

    @Test func `a lost source is given up only once its targets have all its slots`() {
        var catalog = PartitionCatalog(components: [])
        catalog.beginResharding(adding: [nil], removing: [])
        catalog.endResharding()
        catalog.beginResharding(adding: [], removing: [2])
        catalog.halt()
        var target = PartitionSnapshot(states: [:])
        for slot in catalog.movingSlots() {
            #expect(catalog.decideCancellation([1: target], acceptsLoss: true) == [2])
            target.states[slot] = SlotState(phase: .arrived, peer: 2)
            target.generations[slot] = catalog.startVersion
        }
        #expect(catalog.decideCancellation([1: target], acceptsLoss: false) == [])
        #expect(catalog.members.map(\.number) == [1] && catalog.participants == [1])
        #expect(StraySlots(of: 1, target.states, in: catalog).kept.count == 128)
    }

    @Test func `a source takes no slot back whose rows it may have deleted`() {
        var catalog = PartitionCatalog(components: [])
        catalog.beginResharding(adding: [nil], removing: [])
        catalog.halt()
        var source = PartitionSnapshot(states: [:])
        for slot in catalog.movingSlots() { source.states[slot] = SlotState(phase: .gone, peer: 2) }
        #expect(catalog.decideCancellation([1: source], acceptsLoss: true) == [2])
    }

    @Test func `a cancellation excludes a change`() {
        for flags in [["--cancel", "--to=2"], ["--accept-loss", "--remove=2"], ["--cancel", "--add=x"]] {
            #expect(throws: (any Error).self) { try ReshardOptions.parse(flags) }
        }
    }
}
