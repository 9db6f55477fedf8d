import ApusSQL
import Foundation
import SQLConformance
import TestSupport
import Testing

/// Several values and several processes on one file.
@Suite struct SQLiteSharingTests {
    static let table = SQLMigration(
        "1 counter",
        statements: [
            "CREATE TABLE counter (id BIGINT PRIMARY KEY, value BIGINT NOT NULL)",
            "INSERT INTO counter (id, value) VALUES (1, 0)",
        ])

    static func increment(_ database: any SQLDatabase) async throws {
        _ = try await database.transaction { connection in
            let value: Int = try connection.queryValue("SELECT value FROM counter") ?? -1
            try connection.execute("UPDATE counter SET value = \(value + 1)")
        }
    }

    static func value(_ database: any SQLDatabase) async throws -> Int? {
        try await database.read { try $0.queryValue("SELECT value FROM counter") }
    }

    @Test func twoValuesInOneProcessLoseNoIncrement() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("shared.db")
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<4 {
                group.addTask {
                    let database = try SQLiteDatabase(path: path)
                    defer { database.close() }
                    try await database.migrate([Self.table])
                    for _ in 0..<50 { try await Self.increment(database) }
                }
            }
        }
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        #expect(try await Self.value(database) == 200)
    }

    @Test func twoProcessesStartMigrateAndIncrementAtTheSameTime() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("shared.db")
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<2 {
                group.addTask {
                    await #expect(processExitsWith: .success) { [path = path as String] in
                        let database = try SQLiteDatabase(path: path)
                        try await database.migrate([SQLiteSharingTests.table])
                        for _ in 0..<100 { try await SQLiteSharingTests.increment(database) }
                        database.close()
                    }
                }
            }
            let database = try SQLiteDatabase(path: path)
            try await database.migrate([Self.table])
            for _ in 0..<100 { try await Self.increment(database) }
            database.close()
        }
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        #expect(try await Self.value(database) == 300)
    }

    fileprivate static func writeUntilStopped(_ path: String) async throws {
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        while !FileManager.default.fileExists(atPath: path + ".stop") {
            // Several at a time, so that the next ones wait already when a commit is done.
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<8 { group.addTask { try await increment(database) } }
            }
        }
    }

    @Test func aBusyWriterDoesNotStarveOthers() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("busy.db")
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        try await database.migrate([Self.table])
        try await withThrowingDiscardingTaskGroup { group in
            // One process: the test of an exit holds a thread of this one's pool until it comes, and there may be only two.
            group.addTask {
                await #expect(processExitsWith: .success) { [path = path as String] in
                    try await withThrowingDiscardingTaskGroup { group in
                        for _ in 0..<3 { group.addTask { try await SQLiteSharingTests.writeUntilStopped(path) } }
                    }
                }
            }
            defer { _ = FileManager.default.createFile(atPath: path + ".stop", contents: nil) }
            // They continue until this process has finished its writes; none may end with `busy`.
            try await eventually { try await Self.value(database) ?? 0 > 100 }
            for _ in 0..<100 { try await Self.increment(database) }
        }
    }

    @Test func aCallCancelledWhileOthersWriteEndsImmediatelyAndChangesNothing() async throws {
        let directory = try TemporaryDirectory()
        let first = try SQLiteDatabase(path: directory.file("left.db"))
        defer { first.close() }
        try await first.migrate([Self.table])
        let second = try SQLiteDatabase(path: directory.file("left.db"))
        defer { second.close() }
        let held = DispatchSemaphore(value: 0)
        let release = DispatchSemaphore(value: 0)
        async let holder: Void = first.transaction { _ in
            held.signal()
            release.wait()
        }
        await Task.detached { wait(held) }.value
        let waiting = Task { try await Self.increment(second) }
        try await eventually { isTaken(directory.file("left.db-turn")) }
        waiting.cancel()
        await #expect(throws: CancellationError.self) { try await waiting.value }
        release.signal()
        try await holder
        #expect(try await Self.value(second) == 0)
    }

    @Test func whatWasAcknowledgedSurvivesKill9() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("killed.db")
        for round in 1...5 {
            await #expect(processExitsWith: .signal(SIGKILL)) { [path = path as String] in
                let database = try SQLiteDatabase(path: path)
                try await database.migrate([SQLiteSharingTests.table])
                for _ in 0..<20 { try await SQLiteSharingTests.increment(database) }
                kill(getpid(), SIGKILL)
            }
            let database = try SQLiteDatabase(path: path)
            #expect(try await Self.value(database) == 20 * round)
            database.close()
        }
    }

    @Test func processesThatAreKilledWhileTheyWriteBackLeaveAWholeFile() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("killed.db")
        let database = try SQLiteDatabase(path: path)
        defer { database.close() }
        _ = try await database.transaction { try $0.execute("CREATE TABLE t (writer BIGINT, v BLOB)") }
        await withDiscardingTaskGroup { group in
            for writer in 1...4 {
                group.addTask {
                    await #expect(processExitsWith: .signal(SIGKILL)) {
                        [path = path as String, writer = writer as Int] in
                        let database = try SQLiteDatabase(path: path)
                        // The log is as long as it may be after every tenth.
                        for _ in 0..<10 * writer {
                            _ = try await database.transaction {
                                try $0.execute("INSERT INTO t VALUES (\(writer), zeroblob(400000))")
                            }
                        }
                        // One more, and whatever comes of it.
                        Task { try await database.transaction { try $0.execute("INSERT INTO t VALUES (0, 'x')") } }
                        kill(getpid(), SIGKILL)
                    }
                }
            }
        }
        let counts = try await database.read { connection in
            try connection.query("SELECT COUNT(*) AS n FROM t WHERE writer > 0 GROUP BY writer ORDER BY writer")
                .map { try $0.decode("n", as: Int.self) }
        }
        #expect(counts == [10, 20, 30, 40])
        #expect(try await database.read { try $0.queryValue("PRAGMA integrity_check", as: String.self) } == "ok")
    }

    @Test func aLockHeldForLongerThanTheTimeoutIsBusyAndWorthARetry() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("busy.db")
        let first = try SQLiteDatabase(path: path)
        defer { first.close() }
        try await first.migrate([Self.table])
        var settings = SQLiteDatabase.Settings()
        settings.busyTimeout = .milliseconds(20)
        let second = try SQLiteDatabase(path: path, settings: settings)
        defer { second.close() }

        let held = DispatchSemaphore(value: 0)
        let release = DispatchSemaphore(value: 0)
        async let holder: Void = first.transaction { _ in
            held.signal()
            release.wait()
        }
        await Task.detached { wait(held) }.value
        let error = await #expect(throws: SQLError.self) { try await Self.increment(second) }
        #expect(error?.code == .busy && error?.retry == .soon)
        #expect(try await Self.value(second) == 0, "a reader does not wait for the writer")
        release.signal()
        try await holder
        try await Self.increment(second)
        #expect(try await Self.value(first) == 1)
    }
}

/// Returns whether the file at `path` is locked.
private func isTaken(_ path: String) -> Bool {
    let descriptor = open(path, O_RDONLY)
    defer { close(descriptor) }
    return descriptor >= 0 && flock(descriptor, LOCK_EX | LOCK_NB) != 0
}

/// `DispatchSemaphore.wait` may not be called from an async function by that name.
func wait(_ semaphore: DispatchSemaphore) {
    semaphore.wait()
}
