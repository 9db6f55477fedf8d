import ApusChannels
public import ApusObservability
import ApusPrimitives
public import ApusSQL
import ApusStorage

/// The database of a running component, which follows its data when a move takes it elsewhere.
public final class ComponentDatabase: SQLDatabase {
    /// Shorter than the timeout of a health check, so that a probe that waits behind other writes does not fail it.
    private static let probeTimeout: Duration = .seconds(1)
    /// 64 MiB, which take a fraction of a second to check. A larger file is checked while the component runs.
    private static let maxPagesVerifiedAtStart: Int = 16_384

    /// The name of its SQLite file, which identifies it on either engine.
    public let name: String
    let mark: DatabaseMark
    let isControl: Bool
    private let health: DatabaseHealth
    /// Nil once it is closed.
    private let stored: Locked<StoredDatabase?>
    private let search: Semaphore = Semaphore(permits: 1)
    /// Nil unless the owner of a partition has opened it.
    private let fence: PartitionFence?
    private let writeCheck: MisplacedWriteCheck?
    let logger: Logger
    let schemaState: Locked<SchemaState> = Locked(SchemaState())
    let poll: SharedPoll?
    /// Wakes the relay after a commit that has added to the outbox.
    let outboxCommits: Channel<Void> = Channel(capacity: 1)
    let outboxFeed: OutboxFeed = OutboxFeed()

    init(_ stored: StoredDatabase, fence: PartitionFence? = nil, writeCheck: MisplacedWriteCheck? = nil, logger: Logger)
    {
        self.writeCheck = writeCheck
        self.fence = fence
        self.stored = Locked(stored)
        self.logger = logger
        poll = stored.layout.poll
        mark = stored.mark
        isControl = stored.isControl
        name = stored.fileName
        health = DatabaseHealth(logger: logger)
    }

    /// Nil once it is closed.
    var current: StoredDatabase? { stored.withLock { $0 } }

    /// Nil once it is closed.
    var location: DataLocation? { stored.withLock { $0?.location } }

    var isFile: Bool { stored.withLock { $0?.isOnServer == false } }

    /// The reason why recent calls have failed, if it lies with the database.
    var problem: String? { health.problem.map { "\($0) (\(name.dropLast(".db".count)))" } }

    /// Runs `body` in a read transaction. It throws `SQLError`, or the error of `body`.
    public func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { try await $0.read(Self.bindingCaller(body)) }
    }

    /// Runs `body` in a write transaction, which an error rolls back. It throws `SQLError`, or the error of `body`.
    public func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T
    {
        let body = Self.bindingCaller(body)
        let end = TransactionEnd(outbox: OutboxFeed.Transaction(of: outboxFeed))
        defer {
            end.finish()
            if end.outbox.needsRelay { wakeRelay() }
        }
        return try await commit { connection in try end.enter { try body(connection) } }
    }

    private func commit<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        guard let fence else { return try await following { try await $0.transaction(body) } }
        let check: MisplacedWriteCheck? = MisplacedWriteCheck.isSuspended ? nil : writeCheck
        return try await following { database in
            try await database.transaction { [location] connection in
                try fence.check(at: location, connection)
                guard let check else { return try body(connection) }
                return try check.run(at: location, connection) { try body(connection) }
            }
        }
    }

    /// Runs one statement and returns its rows, or throws `SQLError`.
    public func query(_ query: SQLQuery) async throws -> [SQLRow] { try await following { try await $0.query(query) } }

    /// Runs one statement and returns the number of rows that it has changed, or throws `SQLError`.
    @discardableResult
    public func execute(_ query: SQLQuery) async throws -> Int {
        guard fence == nil else { return try await transaction { try $0.execute(query) } }
        return try await following { try await $0.execute(query) }
    }

    func close() { stored.withLock { $0.take() }?.close() }

    /// Returns whether this program can use its schema, and whether it takes writes, after trying one.
    func status() async -> HealthStatus {
        if health.isInDoubt || current.flatMap({ poll?.beginProbe(of: $0) }) != false, health.beginProbe() {
            if isFile { await probe(within: Self.probeTimeout) } else { await probeServer() }
        }
        return isOutdated ? schemaStatus : health.status
    }

    /// Returns false if it has timed out. `following` records what any other failure means.
    @discardableResult
    private func probe(within timeout: Duration) async -> Bool {
        let isInTime: Void? = try? await Deadline.within(timeout) {
            if self.poll == nil { await self.refreshSchemaState() }
            if await !self.leavesMarkToOthers() { _ = try? await self.advanceMark() }
        }
        return isInTime != nil
    }

    /// Tries a write. If that waits, as it does under load or during a move, a write beside the turn shows whether the server responds.
    private func probeServer() async {
        let hasResponded: Signal<Bool> = Signal()
        // A write that shares its transaction cannot be cancelled, and must not hold up the health check.
        health.start(.inTurn) { hasResponded.send(await self.probe(within: Self.probeTimeout)) }
        guard (try? await Deadline.within(Self.probeTimeout) { try await hasResponded.value }) != true else {
            return health.recordResponse()
        }
        health.recordSilence()
        health.start(.besideTurn) {
            try? await Deadline.within(DatabaseHealth.besideTurnTimeout) {
                try await self.following { try await $0.runRenewal { _ in } }
                self.health.recordResponse()
            }
        }
    }

    func advanceMark() async throws -> Installation.Mark? {
        let (advanced, written) = try await transaction { [mark] in (try mark.advance($0), ContinuousClock.now) }
        guard let advanced else { return nil }
        health.pacing.withLock {
            $0.recordAdvance(to: advanced.generation, commit: written.duration(to: .now), at: .now)
        }
        return advanced
    }

    /// Returns whether this process should skip a periodic advance; see `MarkPacing`.
    func leavesMarkToOthers() async -> Bool {
        guard isFile, health.pacing.withLock({ $0.isDiskSlow(at: .now) }), let current = try? await read(mark.read)
        else { return false }
        return health.pacing.withLock { $0.observe(current.generation, at: .now) }
    }

    func verifyIfSmall() async throws {
        guard isFile, let pages: Int = try await query("PRAGMA page_count").first?.decode(at: 0) else { return }
        if pages <= Self.maxPagesVerifiedAtStart { try await verifyIfNeeded() }
    }

    /// Checks every page of a file, once and again after any sign of damage. PostgreSQL is simply tried again.
    func verifyIfNeeded() async throws {
        guard let used = stored.withLock({ $0 }) else { return }
        do {
            // After a move the file may be deleted, and its tables are out of use anyway.
            if used.isUnlinked, try await used.readMark() != nil {
                throw SQLError(.corrupt, "the file was removed or replaced while it was in use")
            }
            guard !health.isVerified else { return }
            for row in used.isOnServer ? [] : try await used.database.query("PRAGMA quick_check(1)") {
                let finding: String = try row.decode(at: 0)
                // SQLite 3.40 wrongly reports NULLs in some WITHOUT ROWID tables. It reports damaged pages before those.
                guard finding == "ok" || finding.hasPrefix("NULL value in ") else { throw SQLError(.corrupt, finding) }
            }
            health.recordVerified()
        } catch let error as SQLError {
            health.record(error, at: used)
        }
    }

    /// Bodies run on the database's threads, which do not inherit task-local values.
    package static func bindingCaller<T: Sendable>(
        _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) -> @Sendable (any SQLConnection) throws -> T {
        let caller = Caller.current
        let key: String? = KeyScope.key
        let job: RunningJob? = RunningJob.current
        guard caller != .anonymous || key != nil || job != nil else { return body }
        return { connection in
            try Caller.$current.withValue(caller) {
                try KeyScope.$key.withValue(key) { try RunningJob.$current.withValue(job) { try body(connection) } }
            }
        }
    }

    private func following<T>(_ call: (any SQLDatabase) async throws -> T) async throws -> T {
        if let damage = health.damage { throw damage }
        var triesLeft = 2
        while let used = stored.withLock({ $0 }) {
            do {
                return try await call(used.database)
            } catch let error as SQLError where [.invalidStatement, .closed].contains(error.code) && triesLeft > 0 {
                // The tables are gone, or another call has found that out and closed the database. Nothing was done.
                triesLeft -= 1
                try await search.withPermit { try await leave(used) }
            } catch let error as SQLError {
                try fence?.recognize(error)
                // Without a statement, it is about one value that a caller could not decode.
                if error.code != .corrupt || error.sql != nil { health.record(error, at: used) }
                throw error
            }
        }
        throw SQLError(.closed, "the database is closed")
    }

    private func leave(_ used: StoredDatabase) async throws {
        guard stored.withLock({ $0 === used }) else { return }
        let found: StoredDatabase
        do {
            found = try await used.current()
        } catch let failure as AppError {
            throw SQLError(.cannotOpen, failure.description)
        }
        guard found !== used else { return }
        stored.withLock { stored in
            guard stored != nil else { return found }
            stored = found
            return used
        }.close()
        logger.notice("the data has moved", metadata: ["from": "\(used)", "to": "\(found)"])
    }
}

extension ComponentDatabase: RenewingDatabase {
    package func renewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { database in
            try await database.runRenewal { [fence, location] connection in
                try fence?.check(at: location, connection)
                return try body(connection)
            }
        }
    }
}

extension ComponentDatabase: CrashStoring {
    package var crashStorage: CrashStorage? { (stored.withLock { $0 }?.database as? any CrashStoring)?.crashStorage }
}

extension HealthRegistry {
    /// Returns a registry that is ready only while all of `databases` accept writes.
    public static func checking(_ databases: [ComponentDatabase]) -> HealthRegistry {
        let registry = HealthRegistry()
        for database in databases { registry.register(database.name) { await database.status() } }
        return registry
    }
}
