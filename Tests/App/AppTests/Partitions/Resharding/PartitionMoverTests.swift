import ApusCoordination
import ApusKV
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct PartitionMoverTests {
    @Test(.tags(.system), arguments: [false, true].prefix(Search.count(1, of: 2)))
    func `nothing is lost or duplicated from one partition to three to two`(onServer: Bool) async throws {
        let bank = try await PartitionedBank(onServer: onServer)
        // The files also get a partition on PostgreSQL, so that rows move between the engines.
        let third: String = try await PostgresServer.shared.newDatabase()
        let second: String = onServer ? try await PostgresServer.shared.newDatabase() : bank.directory.file("second")
        try await bank.run { _ in
            let earlier: [Int] = Array(1...StoredGroup.pageSize + 50)
            try await bank.write(earlier.flatMap(Self.deposit) + ["INSERT INTO deposits VALUES (0, NULL)"], for: "any")
            try await bank.write(earlier.map { "INSERT INTO receipts VALUES (\($0))" }, to: "receipts", for: "any")
            let stop = Locked(false)
            async let written = [1, 2].mapConcurrently { try await Self.write(from: $0 * 1_000_000, bank, until: stop) }

            // The pass keeps the resharding from ending before the restarts.
            let pass = try await bank.partition(1).enter(PartitionedBank.key(inSlot: 255))
            async let growing: Void = bank.reshard("--add", second, "--add", third)
            try await eventually { try await bank.partition(3).slots.values.contains(where: \.isServed) }
            try await bank.restart(3)
            try await bank.restart(1)
            pass.end()
            try await growing
            try await bank.reshard("--add", second, "--add", third)
            #expect(bank.output.contains("already has partition 3"))

            try await bank.query("INSERT INTO receipts VALUES (-1)", in: "receipts", at: 2)
            for _ in 1...2 { try await bank.reshard("--remove", "2") }
            #expect(bank.output.contains("keeps 1 row(s) without a partition key"))
            stop.withLock { $0 = true }
            let ids: [Int] = try await earlier + written.joined()
            for number in [1, 3] { try await Self.check(number, of: bank, hasItsShareOf: ids) }
        }
    }

    @Test func `a stalled move shows its reason, and overwrites nothing`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let moving: String = PartitionedBank.key(inSlot: 255)
        let staying: String = PartitionedBank.key(inSlot: 0)
        try await bank.run { runtime in
            let first: Partition = try await bank.partition(1)
            let old = ServiceInstance(service: "receipts", id: "receipts-old", host: "127.0.0.1", port: 1)
            _ = try await runtime.store.put(old.key, Bytes(Array(JSONEncoder().encode(old))))
            try await bank.query(
                "INSERT INTO apus_outbox VALUES (x'00', 1, 't', x'00', 1, x'00')", in: "receipts", at: 1)
            async let growing: Void = bank.reshard("--to", "2")
            try await eventually { bank.output.contains("receipts-old was started before") }
            await expectAppError("another resharding") { try await bank.reshard("--to", "3") }

            try await bank.query("INSERT INTO deposits VALUES (7, \(staying))", at: 2)
            try await bank.write(["INSERT INTO deposits VALUES (7, \(moving))"], for: moving)
            try await eventually { bank.output.contains("another key has the ID \"7\" in deposits") }
            #expect(first.slots.values.count { $0.isServed } == 256)
            let deleted = try await bank.query("DELETE FROM deposits RETURNING owner", at: 2)
            #expect(deleted.map(\.values) == [[.text(staying)]])

            _ = try await runtime.store.delete(DeleteRangeRequest(.key(old.key)))
            try await eventually { try await bank.partition(2).slots.values.allSatisfy { $0.phase == .arrived } }
            try await bank.query("DELETE FROM apus_outbox", in: "receipts", at: 1)
            try await growing
            let moved = try await bank.query("SELECT owner FROM deposits", at: 2)
            #expect(moved.map(\.values) == [[.text(moving)]])
        }
        try FileManager.default.removeItem(at: bank.settings.directory.appending(path: "receipts-p2.db"))
        let table: String = try await bank.layout.describePartitions(bank.settings)
        #expect(table.contains(/\n1 .* 128 +1 .*\n2 .* unreachable/))
    }

    @Test func `the command rejects what it cannot do`() async throws {
        let plain = try await PartitionedBank(onServer: false, isPartitioned: false)
        let bank = try await PartitionedBank(onServer: false)
        await expectAppError("has no data") { try await bank.reshard() }
        for each in [plain, bank] { try await each.run { _ in } }
        await expectAppError("is not partitioned") { try await plain.reshard("--to", "2") }
        await expectAppError("no partition 2") { try await bank.reshard("--remove", "2") }
        await expectAppError("already has the data") { try await bank.reshard("--add", plain.settings.directory.path) }
        for flag in ["--remove=1", "--to=0", "--to=65"] {
            await #expect(throws: (any Error).self) { try await bank.reshard(flag) }
        }
        try await bank.reshard()
        #expect(bank.output == "Nothing to do. The partitions are: 1.\n")
    }

    @Test func `a plan is even, and no partition both gives and takes`() {
        var catalog = PartitionCatalog(components: [])
        for (added, removed) in [(2, []), (1, [2]), (61, []), (0, [3, 9]), (2, Array(10...60))] as [(Int, [Int])] {
            catalog.beginResharding(adding: Array(repeating: nil, count: added), removing: Set(removed))
            for number in catalog.participants {
                #expect(catalog.movingSlots(from: number).isEmpty != catalog.movingSlots(to: number).isEmpty)
            }
            catalog.endResharding()
            let share: Int = 256 / catalog.members.count
            for member in catalog.members {
                let count: Int = catalog.goal.count { $0 == member.number }
                #expect(!removed.contains(member.number) && (share...share + 1).contains(count))
            }
        }
    }

    private static func owner(of id: Int) -> String { "owner \(id % 97)" }

    private static func deposit(_ id: Int) -> [SQLQuery] {
        [
            "INSERT INTO deposits VALUES (\(id), \(owner(of: id))) ON CONFLICT DO NOTHING",
            "INSERT INTO coins VALUES (\(id), \([0, 255] as [UInt8])) ON CONFLICT DO NOTHING", balance(of: id),
        ]
    }

    private static func balance(of id: Int) -> SQLQuery {
        """
        INSERT INTO balances VALUES (\(owner(of: id)), (SELECT COUNT(*) FROM deposits WHERE owner = \(owner(of: id))))
        ON CONFLICT (owner) DO UPDATE SET total = excluded.total
        """
    }

    /// Inserts, updates and deletes rows, and returns the IDs that remain.
    private static func write(from start: Int, _ bank: PartitionedBank, until stop: Locked<Bool>) async throws -> [Int]
    {
        var ids: [Int] = []
        for id in start... {
            if stop.withLock({ $0 }) { break }
            try await bank.write(deposit(id), for: owner(of: id))
            try await bank.write(
                ["INSERT INTO receipts VALUES (\(id)) ON CONFLICT DO NOTHING"], to: "receipts", for: owner(of: id))
            ids.append(id)
            guard id.isMultiple(of: 3) else { continue }
            let old: Int = ids.removeFirst()
            try await bank.write(["DELETE FROM receipts WHERE id = \(old)"], to: "receipts", for: owner(of: old))
            try await bank.write(
                [
                    "DELETE FROM coins WHERE deposit = \(old)", "DELETE FROM deposits WHERE id = \(old)",
                    balance(of: old),
                ],
                for: owner(of: old))
        }
        return ids
    }

    private static func check(_ number: Int, of bank: PartitionedBank, hasItsShareOf ids: [Int]) async throws {
        func expect(_ statement: SQLQuery, in component: String = "accounts", _ expected: [Int]) async throws {
            let found: [Int] = try await bank.query(statement, in: component, at: number).map { try $0.decode(at: 0) }
            #expect(found.sorted() == expected, "\(statement.sql) at partition \(number)")
        }
        let partition: Partition = try await bank.partition(number)
        let own: [Int] = ids.filter { partition.serves(owner(of: $0)) }
        #expect(partition.slots.count == 128 && !partition.isMoving)
        try await expect("SELECT id FROM deposits", [0] + own)
        try await expect("SELECT deposit FROM coins WHERE image = \([0, 255] as [UInt8])", own)
        try await expect("SELECT id FROM receipts", in: "receipts", own)
        try await expect("SELECT CAST(SUM(total) AS BIGINT) FROM balances", [own.count])
        try await expect("SELECT total FROM balances WHERE owner = 'seeded'", partition.serves("seeded") ? [0] : [])
        for table in ["changes", "cursors", "copies"] {
            try await expect("SELECT 1 FROM apus_partition_\(raw: table)", in: "receipts", [])
        }
    }
}
