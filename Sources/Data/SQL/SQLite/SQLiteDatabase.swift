import ApusPrimitives
import ApusResilience
import ApusStorage
import Foundation
import GRDB

/// SQLite in WAL mode: one writer, and readers that do not wait for it.
///
/// Every commit is flushed to disk (`synchronous=FULL`) before `transaction` returns, and concurrent transactions share
/// one flush. Several instances, also in different processes, may open one file; they wait for each other for up to
/// `Settings.busyTimeout`. Network file systems are not supported.
public final class SQLiteDatabase: SQLDatabase {
    public struct Settings: Sendable {
        /// How long a transaction waits for another process or instance that uses the same file.
        public var busyTimeout: Duration = .seconds(5)
        /// The maximum number of connections that read concurrently.
        public var maxReaders = 4
        /// Calls of `transaction` that may wait, and calls of `read` that may wait or run; more are `overloaded`.
        public var maxWaiting = 10_000
        /// The minimum time from the start of a shared commit to the start of the next, so that more transactions join
        /// it. This trades up to that much latency for less CPU time under load. At most one second.
        public var commitInterval = Duration.zero
        /// Whether `query` runs on the caller's thread, which saves two thread hops but blocks that thread during disk
        /// reads. It uses up to `maxReaders` additional connections.
        public var queriesOnCaller = false
        /// The maximum memory of the rows of one query, in bytes; a larger result throws `resultTooLarge`. A row counts
        /// 48 bytes, and a value 32 bytes plus its length.
        public var maxResultBytes: Int = SQLResultSize.defaultLimit

        public init() {}
    }

    /// The file; nil for a database in memory.
    public let path: String?

    private let engine: any DatabaseWriter
    private let writes: SQLiteWriteQueue
    private let reads: SQLiteReadQueue
    private let shortReads: SQLiteShortReads?
    private let texts = SQLiteKeptTexts()
    private let maxResultBytes: Int
    private let simulator: (any SQLSimulator)? = Simulation.world as? any SQLSimulator

    /// Opens the file at `path`, or creates it and its missing directories.
    ///
    /// - Throws: `SQLError`: `cannotOpen`, `notADatabase`, `corrupt`, `busy`. The message names the path.
    public convenience init(path: String, settings: Settings = Settings()) throws {
        try Self.createDirectory(of: path)
        let writerLock = SQLiteWriterLock(path, timeout: settings.busyTimeout)
        let (engine, log) = try Self.retryingWhileBusy(path, for: settings.busyTimeout) {
            let pool = try DatabasePool(path: path, configuration: Self.configuration(settings, writerLock))
            let log = try SQLiteLog(path, writerLock: writerLock)
            try pool.unsafeReentrantWrite { database in
                // GRDB sets NORMAL, which can lose the last commits if the machine crashes.
                try database.execute(sql: "PRAGMA synchronous = FULL")
                #if canImport(Darwin)
                    // On Darwin, fsync leaves the data in the drive's cache.
                    try database.execute(sql: "PRAGMA fullfsync = ON")
                #endif
                try database.execute(sql: "PRAGMA journal_size_limit = \(SQLiteLog.maxIdleBytes)")
                SQLiteSetUp.provideTemporaryDirectory(beside: path, database)
            }
            return (pool, log)
        }
        self.init(engine: engine, path: path, settings: settings, writerLock: writerLock, log: log)
    }

    /// Creates a database for tests, which lasts as long as this instance. Its reads wait for its writes.
    public static func inMemory(settings: Settings = Settings()) throws -> SQLiteDatabase {
        let writerLock = SQLiteWriterLock(nil, timeout: settings.busyTimeout)
        do {
            let engine = try DatabaseQueue(configuration: configuration(settings, writerLock))
            return SQLiteDatabase(engine: engine, path: nil, settings: settings, writerLock: writerLock, log: nil)
        } catch {
            throw SQLError.mapped(error)
        }
    }

    private init(
        engine: any DatabaseWriter, path: String?, settings: Settings, writerLock: SQLiteWriterLock, log: SQLiteLog?
    ) {
        self.engine = engine
        self.path = path
        maxResultBytes = settings.maxResultBytes
        reads = SQLiteReadQueue(engine, maxWaiting: settings.maxWaiting, maxReaders: settings.maxReaders)
        shortReads = settings.queriesOnCaller ? path.map { SQLiteShortReads($0, count: settings.maxReaders) } : nil
        writes = SQLiteWriteQueue(
            maxWaiting: settings.maxWaiting, interval: settings.commitInterval, writerLock: writerLock, log: log)
    }

    public func transaction<T: Sendable>(
        _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        if let simulator { return try await simulator.transaction(on: path, body) { try await self.queueWrite($0) } }
        return try await SQLSpan("transaction", on: "sqlite").around(body) { try await queueWrite($0) }
    }

    public func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        if let simulator { return try await simulator.read(on: path, body) { try await queueRead($0) } }
        return try await SQLSpan("read", on: "sqlite").around(body) { try await queueRead($0) }
    }

    private func queueWrite<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T
    {
        try await Waiter<T>.wait { waiter in
            enqueueWrite(body, isRenewal: false, begin: { waiter.begin() }, answer: { waiter.answer($0) })
        }
    }

    private func enqueueWrite<T: Sendable>(
        _ body: @escaping @Sendable (any SQLConnection) throws -> T, isRenewal: Bool,
        begin: @escaping @Sendable () -> Bool, answer: @escaping @Sendable (Result<T, any Error>) -> Void
    ) {
        let value = Locked<T?>(nil)
        let write = SQLiteWrite(
            begin: begin,
            attempt: { [texts, maxResultBytes] database in
                Self.run(body, on: database, texts, maxResultBytes) { result in value.withLock { $0 = result } }
            },
            resume: { error in
                if let error { return answer(.failure(error)) }
                if let result = value.withLock({ $0 }) { answer(.success(result)) }
            })
        do throws(SQLError) {
            guard try writes.enqueue(write, isRenewal: isRenewal) else { return }
            SQLiteThread.run { [engine, writes] in engine.writeWithoutTransaction(writes.drain) }
        } catch {
            answer(.failure(error))
        }
    }

    private func queueRead<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await Waiter<T>.wait { waiter in
            do throws(SQLError) {
                // A cancelled call stays in the queue, and counts toward the limit, until it reaches the front.
                try reads.enqueue { [texts, maxResultBytes] result in
                    guard waiter.begin() else { return }
                    do {
                        var value: T?
                        let database: Database = try result.get()
                        if let error = Self.run(body, on: database, texts, maxResultBytes, keep: { value = $0 }) {
                            throw error
                        }
                        if let value { waiter.answer(.success(value)) }
                    } catch {
                        waiter.answer(.failure(SQLError.mapped(error)))
                    }
                }
            } catch {
                waiter.answer(.failure(error))
            }
        }
    }

    public func query(_ query: SQLQuery) async throws -> [SQLRow] {
        try Task.checkCancellation()
        guard simulator == nil else { return try await read { try $0.query(query) } }
        return try await SQLSpan("query", on: "sqlite").around(query) {
            if let rows = shortReads?.rows(of: query, texts, maxBytes: maxResultBytes) { return rows }
            return try await queueRead { try $0.query(query) }
        }
    }

    /// Blocks until running calls end, fails waiting ones with `closed`, and checkpoints the WAL.
    public func close() {
        shortReads?.close()
        reads.close()
        writes.close()
        // This fails only if it is already closed or has statements in use, and no body can keep a statement.
        try? engine.close()
        writes.log?.close()
    }

    private static func run<T>(
        _ body: (any SQLConnection) throws -> T, on database: Database, _ texts: SQLiteKeptTexts, _ maxResultBytes: Int,
        keep: (T) -> Void
    ) -> (any Error)? {
        let connection = SQLiteConnection(database, texts: texts, maxResultBytes: maxResultBytes)
        defer { connection.end() }
        do {
            keep(try body(connection))
            return connection.failure
        } catch {
            return SQLError.mapped(error)
        }
    }

    private static func configuration(_ settings: Settings, _ writerLock: SQLiteWriterLock) -> Configuration {
        SQLiteSetUp.disableMemoryStatistics
        var configuration = Configuration()
        configuration.foreignKeysEnabled = true
        configuration.busyMode = .callback { _ in writerLock.mayWait() }
        // `SQLiteLog` runs the checkpoints, and only while there is no writer.
        configuration.prepareDatabase { try $0.execute(sql: "PRAGMA wal_autocheckpoint = 0") }
        configuration.prepareDatabase { try SQLiteSetUp.prepare($0) }
        configuration.maximumReaderCount = max(1, settings.maxReaders)
        configuration.label = "apus.sql"
        return configuration
    }

    private static func createDirectory(of path: String) throws {
        let directory: String = NSString(string: path).deletingLastPathComponent
        // SQLite may read a path that begins with `file:` as a URI.
        guard !directory.isEmpty, !path.hasPrefix("file:"), !FileManager.default.fileExists(atPath: directory) else {
            return
        }
        do {
            try DiskFolder(path: directory).create()
        } catch DiskFolder.Failure.cannotBeMade(let cause) {
            throw SQLError(
                .cannotOpen, "\(path): cannot create its directory: \(ErrorText.reason(cause))", cause: cause)
        } catch {
            throw SQLError(.cannotOpen, "\(path): \(error)", cause: error)
        }
    }

    /// Switching to WAL ignores the busy timeout, and several processes may create the file concurrently.
    private static func retryingWhileBusy<T>(_ path: String, for limit: Duration, _ open: () throws -> T) throws -> T {
        let end = ContinuousClock.now + limit
        while true {
            do {
                return try open()
            } catch {
                guard var failure = SQLError.mapped(error) as? SQLError else { throw error }
                failure.message = "\(path): \(failure.message)"
                guard failure.code == .busy, ContinuousClock.now < end else { throw failure }
                Thread.sleep(forTimeInterval: 0.01)
            }
        }
    }
}

extension SQLiteDatabase: RenewingDatabase {
    package func renewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        // A simulation stands for any engine, and chooses the order of the commits itself.
        guard simulator == nil else { return try await transaction(body) }
        return try await withCheckedThrowingContinuation { continuation in
            enqueueWrite(
                body, isRenewal: true, begin: { true }, answer: { continuation.resume(with: $0) })
        }
    }
}
