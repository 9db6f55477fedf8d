import ApusPrimitives
import ArgumentParser
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Measures this process, so nothing else may run in it.
@Suite(.tags(.prove, .alone), .serialized) struct LargeKeyTests {
    private static let key = PartitionedBank.key(inSlot: 255)
    private static let megabytes = Search.count(100, of: 500)
    private static let rowBytes = 10_000

    @Test(arguments: [false, true], [true, false])
    func `moving a large key that is being written needs little memory, and writes at most twice as much`(
        onServer: Bool, hasPrimaryKey: Bool
    ) async throws {
        let idle = try await move(onServer: onServer, hasPrimaryKey: hasPrimaryKey, isWritten: false)
        let busy = try await move(onServer: onServer, hasPrimaryKey: hasPrimaryKey, isWritten: true)
        print(
            "\(Self.megabytes) MB, on the server: \(onServer), primary key: \(hasPrimaryKey); idle: \(idle); written to: \(busy)"
        )
        #expect(max(idle.addedMegabytes, busy.addedMegabytes) <= 64)
        #expect(busy.writtenMegabytes <= 2 * idle.writtenMegabytes)
    }

    private func move(onServer: Bool, hasPrimaryKey: Bool, isWritten: Bool) async throws -> (
        addedMegabytes: Int, writtenMegabytes: Int, requests: Int
    ) {
        let columns: SQLQuery = "author TEXT NOT NULL, id BIGINT NOT NULL, body TEXT"
        let schema = RowCopyTests.schema(
            hasPrimaryKey
                ? ["CREATE TABLE notes (\(columns), PRIMARY KEY (author, id))"]
                : ["CREATE TABLE notes (\(columns))", "CREATE INDEX notes_by_author ON notes (author)"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: onServer))
        let count = Self.megabytes * 1_000_000 / Self.rowBytes
        // PostgreSQL cannot compress it.
        let body = (0..<Self.rowBytes / 16).map { _ in String(UInt64.random(in: 1 << 60 ... .max), radix: 16) }.joined()
        var result = (addedMegabytes: 0, writtenMegabytes: 0, requests: 0)
        try await bank.run { _ in
            for start in stride(from: 0, to: count, by: 50) {
                try await bank.write(
                    (start..<start + 50).map { "INSERT INTO notes VALUES (\(Self.key), \($0), \(body))" }, for: Self.key
                )
            }
            let before = try await (
                memory: Self.figure("VmRSS:", in: "status"), written: written(by: bank, onServer: onServer)
            )
            // This resets the peak.
            try Data("5".utf8).write(to: URL(filePath: "/proc/self/clear_refs"))
            let isDone = Locked(false)
            async let resharding: Void = {
                defer { isDone.withLock { $0 = true } }
                try await bank.layout.reshard(bank.settings, ReshardOptions.parse(["--to", "2"])) { _ in }
            }()
            try await eventually(within: .seconds(1_800)) {
                guard isWritten, !isDone.withLock({ $0 }) else { return true }
                result.requests += 1
                let statements: [SQLQuery] = [
                    "INSERT INTO notes VALUES (\(Self.key), \(count + result.requests), 'new')",
                    "UPDATE notes SET body = 'changed' WHERE author = \(Self.key) AND id = \(result.requests * 7_919 % count)",
                ]
                try await bank.transaction(statements, for: Self.key)
                return false
            }
            try await resharding
            result.addedMegabytes = try (Self.figure("VmHWM:", in: "status") - before.memory) * 1_024 / 1_000_000
            result.writtenMegabytes = try await (written(by: bank, onServer: onServer) - before.written) / 1_000_000
            let counts: SQLQuery =
                "SELECT COUNT(*), COUNT(DISTINCT id), COUNT(*) FILTER (WHERE body = 'changed') FROM notes"
            let expected = [count + result.requests, count + result.requests, min(result.requests, count)]
            #expect(try await bank.query(counts, at: 2)[0].values == expected.map { .integer(Int64($0)) })
            #expect(try await bank.query("SELECT 1 FROM notes LIMIT 1", at: 1).isEmpty)
        }
        return result
    }

    /// Returns the bytes that this process has written to files, or the server to its log.
    private func written(by bank: PartitionedBank, onServer: Bool) async throws -> Int {
        try await onServer
            ? bank.query("SELECT pg_current_wal_lsn() - '0/0'", at: 1)[0].decode(at: 0)
            : Self.figure("wchar:", in: "io")
    }

    private static func figure(_ name: String, in file: String) throws -> Int {
        let words = try String(contentsOfFile: "/proc/self/\(file)", encoding: .utf8).split(
            whereSeparator: \.isWhitespace)
        return try #require(words.drop { $0 != name }.dropFirst().first.flatMap { Int($0) })
    }
}
