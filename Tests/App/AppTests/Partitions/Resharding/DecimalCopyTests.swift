import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Reshardings of `NUMERIC` columns from one engine to the other.
@Suite(.tags(.system)) struct DecimalCopyTests {
    private static let key = PartitionedBank.key(inSlot: 255)

    /// - Parameter pageBytes: if the key has more than a 32nd of it, it is copied row by row.
    private func bench(_ type: SQLQuery, fromServer: Bool, pageBytes: Int) async throws -> CopyBench {
        var schema = RowCopyTests.schema([
            "CREATE TABLE notes (author TEXT NOT NULL, amount \(type) NOT NULL, PRIMARY KEY (author, amount))"
        ])
        schema.partitioning?.maxPageBytes = pageBytes
        return try await CopyBench(schema, onServer: fromServer, to: (schema, !fromServer))
    }

    private func insertion(of number: String) -> SQLQuery {
        "INSERT INTO notes VALUES (\(Self.key), \(verbatim: number))"
    }

    @Test(
        .tags(.prove), arguments: [(true, "123456789.00000001"), (true, "123456789012345678901"), (false, "1.234")],
        [false, true])
    func `a number that the target would round stops the copy`(change: (Bool, String), isLarge: Bool) async throws {
        let (fromServer, number) = change
        let bench = try await bench(
            fromServer ? "NUMERIC" : "NUMERIC(12, 2)", fromServer: fromServer, pageBytes: isLarge ? 1_000 : 1 << 20)
        try await bench.source.run([insertion(of: "1.25")])
        try await bench.catchUp()
        try await bench.source.run([insertion(of: number)])
        await expectAppError("notes.amount") { try await bench.catchUp() }
        try await bench.source.run(["DELETE FROM notes WHERE amount <> 1.25"])
        try await bench.catchUp()
        #expect(try await bench.target.database.query("SELECT amount FROM notes").map(\.values) == [[.real(1.25)]])
    }

    @Test(.tags(.prove), arguments: [false, true], [false, true])
    func `a decimal arrives as the same number, and its deletion too`(fromServer: Bool, isLarge: Bool) async throws {
        let bench = try await bench("NUMERIC", fromServer: fromServer, pageBytes: isLarge ? 1 << 18 : 1 << 26)
        // SQLite's parser misses the nearest double of a few in every thousand.
        let numbers: [String] =
            (1...3_000).map { "\($0).\(($0 * 7_919_993) % 100_000_000_000)" } + ["9007199254740993", "-0.000001"]
        let inserts: [SQLQuery] = numbers.map { "INSERT INTO notes VALUES (\(Self.key), \($0))" }
        try await bench.source.database.transaction { try $0.execute(each: inserts) }
        try await bench.catchUp()
        let found = try await bench.target.run(numbers.map { "SELECT 1 FROM notes WHERE amount = \($0)" })
        #expect(found.count(where: \.isEmpty) == 0)
        try await bench.source.run(["DELETE FROM notes"])
        try await bench.complete()
        #expect(try await bench.target.database.query("SELECT 1 FROM notes").count == 0)
    }

    @Test(.tags(.prove), arguments: [false, true])
    func `reshard does not begin with a number that the target would round`(fromServer: Bool) async throws {
        let type: SQLQuery = fromServer ? "NUMERIC" : "NUMERIC(12, 2)"
        let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL, amount \(type))"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: fromServer))
        let other: String = fromServer ? bank.directory.file("second") : try await PostgresServer.shared.newDatabase()
        try await bank.run { _ in
            try await bank.write([insertion(of: fromServer ? "123456789.00000001" : "1.234")], for: Self.key)
            await expectAppError("notes.amount") { try await bank.begin("--add", other) }
            try await bank.write(["UPDATE notes SET amount = 1.23"], for: Self.key)
            try await bank.reshard("--add", other)
            #expect(try await bank.query("SELECT amount FROM notes", at: 2).map(\.values) == [[.real(1.23)]])
        }
    }
}
