import ApusCoordination
import ApusKV
import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

/// Reads and appends the log, and publishes the resulting state to the readers and watchers of this process.
final class StoreLog: Sendable {
    typealias Results = [Result<CommandResponse, any Error>]

    private struct Reads {
        var time: ServerTime?
        /// Whether the last read found nothing new, so that the next probably will not either.
        var wasUnchanged: Bool = false
        var changedAt: ContinuousClock.Instant = .now
    }

    /// The time without a new entry after which the store is quiet.
    private static let quietTime: Duration = .seconds(10)
    /// A shorter lease keeps the store from being quiet: its holder wants quick failover, and has little time for an outage.
    private static let minQuietTTLSeconds: Int64 = 10
    /// The time after which a call of the database is cancelled, so that a dead connection does not hold up later batches.
    private static let callTimeout: Duration = .seconds(10)
    /// Together with the `lock_timeout` below, this lets a transaction wait for 30 seconds.
    private static let maxLockAttempts: Int = 120
    private static let maxSnapshotLoads: Int = 3
    /// A blocked transaction returns its connection, which renewals may need, and a frozen process loses its locks.
    /// The planner would scan a table of few live rows, and with it all dead ones. The penalty for that must not trigger the JIT.
    private static let limits: SQLQuery = """
        SELECT WHERE concat(
            set_config('lock_timeout', '250', true), set_config('idle_in_transaction_session_timeout', '3000', true),
            set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true)
        ) IS NULL
        """

    let database: PostgresDatabase
    let visible: VisibleState
    /// The channel that announces the number of the last entry, and the name of the writers' lock.
    let channel: String
    /// Whether a renewal has failed since the last check of the leases.
    let hasMissedRenewal: Locked<Bool> = Locked(false)
    /// The leases whose times the next renewal reads along, which saves a transaction, and the times that renewals have read.
    let inquiries: Locked<(wanted: [LeaseID], found: [LeaseID: Int64])> = Locked(([], [:]))
    private let reads: Locked<Reads> = Locked(Reads())
    private let source: SQLQuery
    private let published: Locked<StoreReplica> = Locked(StoreReplica())
    private let logger: Logger

    init(_ database: PostgresDatabase, logger: Logger) async throws {
        try await database.migrate([StoreTables.migration])
        let schema: String = try await database.query("SELECT current_schema()")[0].decode(at: 0)
        // A restored dump has another file, and a promoted standby another timeline.
        let table: SQLQuery = """
            (SELECT oid FROM pg_database WHERE datname = current_database()), '/',
            pg_relation_filenode(to_regclass('apus_store_log')), '/'
            """
        var source: SQLQuery = """
            concat(\(table), (pg_control_system()).system_identifier, '/', left(pg_walfile_name(pg_current_wal_lsn()), 8))
            """
        do {
            _ = try await database.query("SELECT \(source) WHERE NOT pg_is_in_recovery()")
        } catch let error as SQLError where error.retry != .soon {
            logger.warning(
                "the server hides its timeline, so only running processes will notice a failover that loses writes",
                metadata: ["error": "\(error.message)"])
            source = "concat(\(table))"
        }
        self.database = database
        self.source = source
        self.logger = logger
        channel = "\(schema.prefix(57))_store"
        visible = VisibleState(StoreReplica().store, watchBacklog: 1_000)
    }

    var replica: StoreReplica { published.withLock { $0 } }

    /// The server's time at the last successful `catchUp`.
    var lastRead: ServerTime? { reads.withLock { $0.time } }

    /// Whether polls may be rare, because nothing has changed for a while.
    var isQuiet: Bool {
        reads.withLock { .now - $0.changedAt >= Self.quietTime }
            && replica.store.leases.allSatisfy { $0.grantedTTLSeconds >= Self.minQuietTTLSeconds }
    }

    /// Makes the next `catchUp` read the entries without testing for a change first.
    func expectChange() { reads.withLock { $0.wasUnchanged = false } }

    /// Publishes all that was committed before the call.
    @discardableResult
    func catchUp() async throws -> ServerTime {
        let askedAt: ContinuousClock.Instant = .now
        let known: StoreReplica = replica
        if let started = reads.withLock({ $0.wasUnchanged ? $0.time?.started : nil }) {
            let query: SQLQuery = known.timeIfCurrent(source: source, started: started)
            if let row = try await call({ try await self.database.query(query) }).first {
                let time = ServerTime(now: try row.decode(at: 0), started: started, askedAt: askedAt)
                reads.withLock { $0.time = time }
                return time
            }
        }
        let facts: SQLRow = try await readEntries()
        let time = try ServerTime(now: facts.decode("now"), started: facts.decode("started"), askedAt: askedAt)
        // An empty log has no last entry to test for.
        let wasUnchanged: Bool = known.seq > 0 && known.seq == replica.seq
        reads.withLock { reads in
            reads.time = time
            reads.wasUnchanged = wasUnchanged
        }
        return time
    }

    /// Reads and publishes the new entries, and returns the facts of the server.
    private func readEntries() async throws -> SQLRow {
        var replica: StoreReplica = self.replica
        var loads: Int = 0
        while true {
            let query: SQLQuery = replica.nextPage(source: source)
            let page: [SQLRow] = try await call { try await self.database.query(query) }
            let progress: StoreReplica.Progress = try replica.apply(page)
            if progress == .current {
                if try replica.bump(given: page[0]) == nil {
                    publish(replica)
                } else if try await append(to: replica, { _ in [] }) == nil {
                    continue
                }
                return page[0]
            }
            if progress == .behind { continue }
            loads += 1
            guard loads <= Self.maxSnapshotLoads else {
                throw CoordinationError(.corrupt, "apus_store_log lacks entries after its snapshot; restore a backup")
            }
            // The whole store is in memory in any case.
            let parts: SQLQuery =
                "SELECT * FROM apus_store_snapshots WHERE seq = (\(StoreTables.latestSnapshot)) ORDER BY part"
            let snapshot: [SQLRow] = try await database.query(parts.withoutResultLimit)
            try replica.load(snapshot, hasDiverged: progress == .diverged)
        }
    }

    /// Applies and logs the commands that `choose` returns under the writers' lock.
    ///
    /// - Parameter floor: the revision to jump to first, if the store is below it.
    func append(floor: Revision = .zero, _ choose: @escaping @Sendable (any SQLConnection) throws -> [Command])
        async throws -> Results
    {
        while true {
            if let results = try await append(to: replica, floor: floor, choose) { return results }
            try await catchUp()
        }
    }

    /// Runs `body` with the rows of `first`, which shares the round trip that begins the transaction.
    func transaction<Value: Sendable>(
        _ first: [SQLQuery], _ body: @escaping @Sendable (any SQLConnection, [SQLRow]) throws -> Value
    ) async throws -> Value {
        try await call {
            try await self.database.readCommittedTransaction { connection in
                try body(connection, connection.query(each: [Self.limits] + first).last ?? [])
            }
        }
    }

    /// Renews leases, and returns the time to live of each, or nil for one that is gone or locked.
    func renew(_ leases: [LeaseID]) async throws -> [Int64?] {
        var ttls: [Int64: Int64] = [:]
        let wanted: [LeaseID] = inquiries.withLock { exchange(&$0.wanted, with: []) }
        let statements: [SQLQuery] =
            [Self.limits, StoreTables.renew(leases)] + (wanted.isEmpty ? [] : [StoreTables.renewals(of: wanted)])
        do {
            let results: [[SQLRow]] = try await call { try await self.database.pipeline(statements, writes: true) }
            for row in results[1] { ttls[try row.decode("id", as: Int64.self)] = try row.decode("ttl", as: Int64.self) }
            for (lease, row) in zip(wanted, results[results.count - 1]) {
                let renewed: Int64? = try row.decode(at: 0)
                inquiries.withLock { $0.found[lease] = renewed }
            }
        } catch {
            hasMissedRenewal.withLock { $0 = true }
            throw error
        }
        return leases.map { ttls[$0.rawValue] }
    }

    /// Calls the database with a time limit, and again while it waits for a lock.
    private func call<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        var attempts: Int = 0
        while true {
            do {
                return try await Deadline.within(Self.callTimeout, body)
            } catch let error as SQLError where error.code == .busy && attempts < Self.maxLockAttempts {
                attempts += 1
            }
        }
    }

    /// Returns nil, and changes nothing, if `base` needs a snapshot to catch up.
    private func append(
        to base: StoreReplica, floor: Revision = .zero,
        _ choose: @escaping @Sendable (any SQLConnection) throws -> [Command]
    ) async throws -> Results? {
        let lock: SQLQuery = "SELECT pg_advisory_xact_lock(hashtextextended(\(channel), 0))"
        let outcome: (StoreReplica, Results, Revision?)? = try await transaction([lock, base.nextPage(source: source)])
        {
            connection, first in
            var replica: StoreReplica = base
            var progress: StoreReplica.Progress = try replica.apply(first)
            while progress == .behind {
                progress = try replica.apply(connection.query(replica.nextPage(source: self.source)))
            }
            guard progress == .current else { return nil }
            let bump: Revision? = try replica.bump(given: first[0])
            if replica.seq == 0 || bump != nil { replica.origin = try first[0].decode("source") }
            let jump: Revision? = floor > bump ?? replica.store.revision ? floor : bump
            let results: Results = try self.write(choose(connection), after: jump, to: &replica, on: connection)
            return (replica, results, bump)
        }
        guard let (replica, results, bump) = outcome else { return nil }
        if let bump {
            logger.warning(
                "the store's database was promoted or restored and may have lost writes: its revision jumps ahead",
                metadata: ["revision": "\(bump)"])
        }
        publish(replica)
        return results
    }

    private func write(
        _ commands: [Command], after bump: Revision?, to replica: inout StoreReplica, on connection: any SQLConnection
    ) throws -> Results {
        var (logged, leases, results): ([Command], [SQLQuery], Results) = ([], [], [])
        if let bump {
            try replica.store.compact(advancingTo: bump)
            logged.append(.compact(bump))
            // The copy may lack the latest renewals.
            leases.append("UPDATE apus_store_leases SET renewed = \(StoreTables.now)")
        }
        for command in commands {
            let before: Revision = replica.store.revision
            do throws(KVError) {
                results.append(.success(try replica.store.apply(command, at: .zero)))
            } catch {
                results.append(.failure(CoordinationError(error)))
                continue
            }
            switch command {
            case .put, .delete, .txn: if replica.store.revision > before { logged.append(command) }
            case .compact, .grant, .revoke: logged.append(command)
            }
            if let change = StoreTables.leaseChange(for: command) { leases.append(change) }
        }
        guard !logged.isEmpty else { return results }
        replica.writer = Int64.random(in: 1...Int64.max)
        let entries: [SQLQuery] = logged.map { command in
            replica.seq += 1
            return """
                INSERT INTO apus_store_log VALUES (\(replica.seq), \(replica.writer), \(replica.origin), \(command.encoded()))
                """
        }
        try connection.execute(each: entries + leases + ["SELECT pg_notify(\(channel), \(String(replica.seq)))"])
        return results
    }

    /// Reads and writes finish in any order, and only the latest state counts. After a bump, that may have a lower number.
    private func publish(_ new: StoreReplica) {
        published.withLock { old in
            guard (new.store.revision, new.seq) > (old.store.revision, old.seq) else { return }
            old = new
            reads.withLock { $0.changedAt = .now }
            visible.publish(new.store)
        }
    }
}
