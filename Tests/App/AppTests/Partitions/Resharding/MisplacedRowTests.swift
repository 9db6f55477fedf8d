import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// A handler has written rows of another key than its own, which are therefore in the wrong partition.
struct MisplacedRowTests {
    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a removal reports the rows that stay behind, and sets those aside that it would overwrite`(engine: String)
        async throws
    {
        let bank = try await PartitionedBank(onServer: engine == "postgres")
        let inFirst = PartitionedBank.key(inSlot: 0)
        let inSecond = PartitionedBank.key(inSlot: 200)
        try await bank.run { _ in
            try await bank.deposit()
            try await bank.reshard("--to", "2")
            try await bank.write(
                ["INSERT INTO deposits VALUES (7, \(inFirst))", "INSERT INTO balances VALUES (\(inFirst), 7)"],
                for: inSecond)
            try await bank.write(["INSERT INTO deposits VALUES (8, \(inSecond))"], for: inFirst)
            try await bank.write(["INSERT INTO receipts VALUES (8)"], to: "receipts", for: inFirst)

            await expectAppError("rows that have not moved") { try await bank.reshard("--remove", "2") }
            #expect(!bank.output.contains("can be deleted"))
            for table in ["deposits", "balances"] {
                #expect(try bank.output.contains(Regex("\(table) in .* keeps 1 row\\(s\\) of keys")), "\(bank.output)")
            }
            #expect(bank.output.contains("has written rows of the slot 200"))
            #expect(try await bank.losses(at: 1).contains("has written rows of the slot 200"))
            for component in ["accounts", "receipts"] {
                let kept = try await bank.query("SELECT content FROM apus_partition_kept_rows", in: component, at: 1)
                #expect(try kept.map { try $0.decode(at: 0, as: String.self).hasPrefix(#"{"id":8"#) } == [true])
            }
            try await bank.waitFor([0, 128, 200, 255], at: 1)
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `neither side of a move accepts a row that it would delete`(onServer: Bool) async throws {
        let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL, body TEXT)"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: onServer))
        func insertion(_ slot: Int, _ body: String) -> SQLQuery {
            "INSERT INTO notes VALUES (\(PartitionedBank.key(inSlot: slot)), \(body))"
        }
        try await bank.run { _ in
            let last: String = PartitionedBank.key(inSlot: 255)
            let pass = try await bank.partition(1).enter(last)
            try await bank.begin("--to", "2")
            try await eventually { try await bank.partition(2).servedSlots.count == 127 }
            var accepted: Set<String> = []
            // The slot 200 has left partition 1, and the slot 255 has not reached partition 2.
            for (slot, number) in [(200, 1), (255, 2), (200, 2), (255, 1), (0, 1)] {
                let body: String = "slot \(slot) at \(number)"
                do {
                    try await bank.query(insertion(slot, body), at: number)
                    accepted.insert(body)
                } catch let error as SQLError {
                    #expect(error.code == .unavailable && error.message.contains("notes"))
                }
            }
            pass.end()
            try await bank.reshard()
            var found: Set<String> = []
            for number in 1...2 {
                let rows = try await bank.query("SELECT body FROM notes", at: number)
                found.formUnion(try rows.map { try $0.decode(at: 0) })
            }
            #expect(found == accepted)
            #expect(found == ["slot 200 at 2", "slot 255 at 1", "slot 0 at 1"])
        }
    }
}
