import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ShardsCommandTests {
    @Test func `a file is adopted, spread to PostgreSQL, and checked`() async throws {
        let (folder, server) = (try TemporaryDirectory(), try await PostgresServer.shared)
        let url = try await server.newDatabase()
        let table = "CREATE TABLE notes (author TEXT PRIMARY KEY, slot BIGINT);"
        try await server.sql("CREATE SCHEMA b; SET search_path = b; \(table)", at: url)
        func sqlite(_ script: String) async throws {
            let program = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])"
            try await ForeignProgram(["python3", "-c", program, folder.file("a.db"), script]).run()
        }
        try await sqlite(table + "INSERT INTO notes (author) VALUES ('ada'), ('max'), ('zoe');")
        let (a, b) = ("--shard=a=\(folder.file("a.db"))", "--shard=b=\(url)#b")
        try await expect(1, "there is no file", "--shard", "a=\(folder.file("typo.db"))")
        try await expect(64, "is not NAME=PLACE", "--shard", url)
        try await expect(1, "needs the table", "create", a, "--table", "notes:writer")
        try await expect(0, "3 rows were given", "create", a, "--table", "notes:author", "--bound", "m", "--bound", "t")
        try await expect(1, "there is no shard b", "spread", "a", "b", a)
        try await expect(0, "Added", "add", "b", a, b)
        try await expect(0, "1 rows copied", "spread", "a", "b", a, b)
        try await expect(0, "2 rows copied", "move", "0-1", "--to", "b", a, b)
        #expect(try await server.sql("SELECT COUNT(*) FROM b.notes", at: url) == "3")
        try await expect(1, "there is no slot 3", "move", "3", "--to", "b", a, b)
        try await expect(0, "b: 3 slots 0-2", a, b)
        try await expect(0, "slot 1 on b", "show", "--key", "max", a, b)
        try await expect(1, "give --shard b=PLACE", a)
        try await expect(0, "0 slots", "resume", a, b)
        try await expect(1, "not a restored copy", "accept", "a", a, b)
        try await expect(0, "consistent", "check", a, b)
        try await sqlite("INSERT INTO notes VALUES ('bob', 0);")
        try await expect(1, "a: rows of notes with a wrong or no slot: 1", "check", a, b)
    }

    @Test func `the IDs of two runs ascend`() async throws {
        let etcd = try await EtcdServer(.etcd(), count: 1)
        let command = ForeignProgram([
            try BuiltProgram.url("apus").path, "ctl", "id", "--count", "3", "--endpoints", etcd.endpointList,
        ])
        let ids = try await (command.run() + command.run()).split(separator: "\n").compactMap { Int64($0) }
        #expect(ids.count == 6 && ids == Set(ids).sorted())
    }

    private func expect(
        _ status: Int32, _ words: String, _ arguments: String..., location: SourceLocation = #_sourceLocation
    ) async throws {
        let result = try await ForeignProgram([BuiltProgram.url("apus").path, "shards"] + arguments).outcome()
        #expect(result.status == status && result.output.contains(words), "\(result)", sourceLocation: location)
    }
}
