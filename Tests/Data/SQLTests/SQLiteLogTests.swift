import Foundation
import GRDB
import TestSupport
import Testing

@testable import ApusSQL

/// The WAL is checkpointed only while there is no writer.
@Suite struct SQLiteLogTests {
    let directory: TemporaryDirectory
    let path: String

    init() throws {
        directory = try TemporaryDirectory()
        path = directory.file("log.db")
    }

    private func size(_ suffix: String) throws -> Int {
        // Never opened: closing a file drops the locks that SQLite has on it in this process.
        try FileManager.default.attributesOfItem(atPath: path + suffix)[.size] as? Int ?? 0
    }

    @Test func noCheckpointRunsDuringAWrite() throws {
        // Two connections and the log between them, as a database has them, but with every step in the test's hand.
        let writerLock = SQLiteWriterLock(path, timeout: .milliseconds(10))
        let writer = try DatabaseQueue(path: path)
        var configuration = Configuration()
        configuration.allowsUnsafeTransactions = true
        let other = try DatabaseQueue(path: path, configuration: configuration)
        try writer.writeWithoutTransaction { database in
            try database.execute(sql: "PRAGMA journal_mode = WAL")
            let log = try SQLiteLog(path, writerLock: writerLock)
            log.watch(database)
            try database.execute(sql: "CREATE TABLE t (v BLOB)")
            for _ in 0..<20 { try database.execute(sql: "INSERT INTO t VALUES (zeroblob(400000))") }
            #expect(try size("-wal") > 8_000_000)
            #expect(try size("") < 100_000, "a commit alone writes nothing back")

            try other.writeWithoutTransaction { try $0.beginTransaction(.immediate) }
            #expect(!log.writeBackIfLong(database))
            #expect(try size("") < 100_000)

            try other.writeWithoutTransaction { try $0.rollback() }
            #expect(log.writeBackIfLong(database))
            #expect(try size("") > 8_000_000)
        }
    }

    @Test func noConnectionCheckpointsAutomatically() async throws {
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        let asked: @Sendable (any SQLConnection) throws -> Int? = { try $0.queryValue("PRAGMA wal_autocheckpoint") }
        #expect(try await database.transaction(asked) == 0)
        #expect(try await database.read(asked) == 0)
    }

    @Test func aBodyCannotRestoreAutomaticCheckpoints() async throws {
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        for statement in ["CREATE TABLE t (v BLOB)", "INSERT INTO t VALUES (zeroblob(400000))"] {
            _ = try await database.transaction { connection in
                _ = try connection.query("PRAGMA wal_autocheckpoint = 1")
                try connection.execute(SQLQuery(unchecked: statement))
            }
        }
        #expect(try size("") < 100_000)
        // Nor can the body run a checkpoint itself, which would not exclude other writers.
        await #expect(throws: SQLError.self) {
            try await database.transaction { try $0.query("PRAGMA wal_checkpoint").count }
        }
        await #expect(throws: SQLError.self) { try await database.read { try $0.query("PRAGMA wal_checkpoint").count } }
        #expect(try size("") < 100_000)
    }

    @Test func aLogThatALongReadMadeLongIsTruncatedAfterwards() async throws {
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        _ = try await database.transaction { try $0.execute("CREATE TABLE t (v BLOB)") }
        @Sendable func write() async throws {
            _ = try await database.transaction { connection in
                try connection.execute("DELETE FROM t")
                try connection.execute("INSERT INTO t VALUES (zeroblob(2000000))")
            }
        }
        let begun = DispatchSemaphore(value: 0)
        let release = DispatchSemaphore(value: 0)
        async let reader = database.read { connection -> [Int?] in
            let before: Int? = try connection.queryValue("SELECT COUNT(*) FROM t")
            begun.signal()
            release.wait()
            return [before, try connection.queryValue("SELECT COUNT(*) FROM t")]
        }
        await Task.detached { wait(begun) }.value
        for _ in 0..<10 { try await write() }
        #expect(try size("-wal") > SQLiteLog.maxIdleBytes)
        release.signal()
        #expect(try await reader == [0, 0])
        // The first writes everything back, the second starts the log afresh.
        for _ in 0..<2 { try await write() }
        #expect(try size("-wal") <= SQLiteLog.maxIdleBytes)
    }

    @Test func theLogKeepsItsBoundAndIsGoneAfterTheLastClose() async throws {
        let databases = try [SQLiteDatabase(path: path), SQLiteDatabase(path: path)]
        _ = try await databases[0].transaction { try $0.execute("CREATE TABLE t (id BIGINT PRIMARY KEY, v BLOB)") }
        let blob = [UInt8](repeating: 7, count: 400_000)
        for round in 0..<60 {
            let database = databases[round % 2]
            _ = try await database.transaction {
                try $0.execute("INSERT INTO t VALUES (\(round % 5), \(blob)) ON CONFLICT DO UPDATE SET v = excluded.v")
            }
            #expect(try await database.read { try $0.queryValue("SELECT COUNT(*) FROM t") } == min(round + 1, 5))
        }
        // 24 MB were written; the bound is 1,000 pages and one transaction.
        #expect(try size("-wal") < 8_000_000)
        for database in databases { database.close() }
        #expect(!FileManager.default.fileExists(atPath: path + "-wal"))
    }
}
