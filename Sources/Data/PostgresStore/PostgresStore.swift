import ApusChannels
public import ApusCoordination
public import ApusKV
import ApusObservability
public import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSQL
public import Logging
public import ServiceLifecycle

/// A coordination store in a schema of PostgreSQL, which any number of processes share, also through a pooler.
///
/// A table is the log of all writes, and each process applies it to a copy in memory. Reads, writes and renewals work from
/// `init` on. `run` brings the changes of other processes to watchers, expires leases, and trims the history and the log.
///
/// Leases use the server's clock, and get their full time to live again after a restart or an outage. After a standby
/// is promoted or a dump restored, the revision jumps past all earlier ones, and watches end with `.compacted`.
public final class PostgresStore: CoordinationStore, Service {
    package struct Limits: Sendable {
        package var historyRevisions: Int64 = EmbeddedStoreLimits().historyRevisions
        /// The number of entries between two snapshots, and of those that are kept before the latest.
        package var snapshotEntries: Int64 = 2_000

        package init() {}
    }

    /// How often watchers poll for changes behind a pooler, unless the log is quiet.
    private static let pollInterval: Duration = .milliseconds(400)
    private static let maxRenewalAttempts: Int = 5

    package let database: PostgresDatabase
    private let log: StoreLog
    private let limits: Limits
    private let logger: Logger
    private let reads: CallBatcher<Void, Void>
    private let writes: CallBatcher<Command, Result<CommandResponse, any Error>>
    /// Responds with the time to live, or with nil if the lease was not renewed.
    private let renewals: CallBatcher<LeaseID, Int64?>

    /// Creates the tables if they are missing, and loads the store.
    ///
    /// - Parameter database: must have a schema, and not set `writesTakeTurns`. The caller closes it after `run`.
    /// - Throws: `SQLError` if the tables cannot be created, or `CoordinationError`.
    public convenience init(_ database: PostgresDatabase, logger: Logger) async throws {
        try await self.init(database, limits: Limits(), logger: logger)
    }

    package init(_ database: PostgresDatabase, limits: Limits, logger: Logger) async throws {
        let log = try await StoreLog(database, logger: logger.lateBound)
        self.database = database
        self.log = log
        self.limits = limits
        self.logger = logger.lateBound
        reads = CallBatcher(maxCount: .max) { requests in
            try await log.catchUp()
            return requests
        }
        writes = CallBatcher(maxCount: 128) { commands in try await log.append { _ in commands } }
        renewals = CallBatcher(maxCount: .max) { leases in try await log.renew(leases) }
        _ = try await read { _ in }
    }

    /// Returns the schemas of a database that have a store, in alphabetical order.
    package static func schemas(in database: PostgresDatabase) async throws -> [String] {
        try await database.query("SELECT schemaname FROM pg_tables WHERE tablename = 'apus_store_log' ORDER BY 1")
            .map { try $0.decode(at: 0) }
    }

    public func range(_ request: RangeRequest) async throws -> RangeResponse {
        try await read { try $0.range(request) }
    }

    public func put(_ request: PutRequest) async throws -> PutResponse {
        guard case .put(let response) = try await commit(.put(request)) else { preconditionFailure() }
        return response
    }

    public func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse {
        guard case .delete(let response) = try await commit(.delete(request)) else { preconditionFailure() }
        return response
    }

    public func txn(_ request: TxnRequest) async throws -> TxnResponse {
        if request.isReadOnly { return try await read { try $0.txn(request) } }
        guard case .txn(let response) = try await commit(.txn(request)) else { preconditionFailure() }
        return response
    }

    public func grantLease(ttlSeconds: Int64) async throws -> LeaseGrant {
        guard ttlSeconds >= 1 else {
            throw CoordinationError(.invalidRequest, "a lease of \(ttlSeconds) seconds: it must be at least 1")
        }
        let id = LeaseID(Int64.random(in: 1...Int64.max))
        _ = try await commit(.grant(id, ttlSeconds: ttlSeconds))
        return LeaseGrant(id: id, ttlSeconds: ttlSeconds)
    }

    /// Waits for up to a twentieth of the time to live, and at most half a second, to share a statement with other renewals.
    /// Holders that renew at the same interval stay together from then on.
    public func keepAlive(_ lease: LeaseID) async throws -> Int64 {
        for _ in 0..<Self.maxRenewalAttempts {
            if let ttl = log.replica.store.lease(lease)?.grantedTTLSeconds {
                let slot: Int64 = min(ttl, 10) * 50_000_000
                let next: Int64 = (TimeSource.continuous.now().nanoseconds / slot + 1) * slot
                try await TimeSource.continuous.sleep(until: MonotonicTime(nanoseconds: next))
            }
            if let ttl = try await Self.translating({ try await renewals.submit(lease) }) { return ttl }
            guard try await read({ $0.lease(lease) != nil }) else {
                throw CoordinationError(.leaseNotFound, "the lease \(lease) has expired or was revoked")
            }
        }
        throw CoordinationError(
            .unavailable, "another transaction has locked the lease \(lease)", retry: .after(.milliseconds(100)))
    }

    public func revokeLease(_ lease: LeaseID) async throws { _ = try await commit(.revoke(lease)) }

    public func compact(at revision: Revision) async throws { _ = try await commit(.compact(revision)) }

    /// Raises the revision to at least `revision`, which compacts the history.
    package func advance(to revision: Revision) async throws {
        _ = try await Self.translating(isWrite: true) { try await log.append(floor: revision) { _ in [] } }
    }

    /// Returns whether one of `ids` was renewed in time. Those of killed processes stay in the store while no process runs it.
    package func hasLiveLease(among ids: [LeaseID]) async throws -> Bool {
        let query: SQLQuery = "SELECT id FROM apus_store_leases WHERE renewed + ttl * 1000000 > \(StoreTables.now)"
        return try await log.transaction([query]) { try $1.contains { ids.contains(LeaseID(try $0.decode(at: 0))) } }
    }

    public func watch(_ request: WatchRequest) async throws -> CoordinationWatch {
        try await read { _ in }
        return try log.visible.watch(request)
    }

    /// Runs until graceful shutdown or cancellation, and outlasts outages of the server. The store still works afterwards.
    public func run() async throws {
        try await runUntilShutdown { [self] in
            async let _ = expireLeases()
            async let _ = trim()
            try await log.database.changes(on: log.channel, pollingEvery: Self.pollInterval) { payload in
                if let seq = payload.flatMap({ Int64($0) }), seq <= log.replica.seq { return }
                // The checks of the leases read the log too, and report a failure.
                if log.database.isListening(to: log.channel) {
                    log.expectChange()
                } else if log.isQuiet {
                    return
                }
                try? await reads.submit(())
            }
        }
    }

    private func expireLeases() async {
        var expirer = LeaseExpirer(log)
        await PeriodicTask("expiring leases", logger: logger) { [log] _ in LeaseExpirer.delay(of: log) }.run {
            try await expirer.poll()
        }
    }

    private func trim() async {
        var trimmer = LogTrimmer(log, limits: limits)
        await PeriodicTask("trimming the store", logger: logger) { _ in .seconds(1) }.run { try await trimmer.trim() }
    }

    private func read<Value>(_ body: (inout KVStore) throws -> Value) async throws -> Value {
        try await Self.translating { try await reads.submit(()) }
        var store: KVStore = log.replica.store
        do { return try body(&store) } catch let error as KVError { throw CoordinationError(error) }
    }

    private func commit(_ command: Command) async throws -> CommandResponse {
        try command.checkSize(limit: EmbeddedStoreLimits().maximumRequestBytes)
        return try await Self.translating(isWrite: true) { try await writes.submit(command) }.get()
    }

    private static func translating<Value>(isWrite: Bool = false, _ body: () async throws -> Value) async throws
        -> Value
    {
        do {
            return try await body()
        } catch let error as SQLError {
            let codes: [SQLError.Code: CoordinationError.Code] = [.closed: .closed, .full: .noSpace]
            throw CoordinationError(
                codes[error.code] ?? .unavailable, error.message,
                retry: error.code == .closed ? .never : .after(.milliseconds(100)),
                mayHaveHappened: isWrite && error.code == .outcomeUnknown, cause: error)
        } catch let error as KVError {
            throw CoordinationError(.corrupt, "cannot apply apus_store_log or its snapshot", cause: error)
        } catch let error as ResilienceError {
            throw CoordinationError(
                .timeout, "the database did not respond in time", retry: .after(.milliseconds(100)),
                mayHaveHappened: isWrite, cause: error)
        }
    }
}
