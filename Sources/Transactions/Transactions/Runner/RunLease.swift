import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

/// The one lease that keeps all claims of a runner, as a row of `apus_leases`.
///
/// A claim holds for `ttl` by itself, and after that for as long as the lease does. So a runner without long runs rarely
/// writes, and a renewal changes one row that no transaction of the application can have locked.
final class RunLease: Sendable {
    struct Term: Sendable {
        /// The time until which the last renewal holds.
        var validUntil: MonotonicTime
        var nextCheck: MonotonicTime
    }

    /// Unlike the runner's owner, it changes with each restart.
    let id: String
    private let database: any SQLDatabase
    private let clock: SteadyClock
    private let time: TimeSource
    private let ttl: Duration
    private let logger: Logger

    init(database: any SQLDatabase, clock: SteadyClock, time: TimeSource, ttl: Duration, logger: Logger) {
        var random = SystemRandomNumberGenerator()
        id = ULID(unixMilliseconds: UInt64(max(0, clock.wall())), using: &random).description
        self.database = database
        self.clock = clock
        self.time = time
        self.ttl = ttl
        self.logger = logger
    }

    /// The stored expiry of a claim that begins now.
    var expiry: Int64 { clock.now() + ttl.milliseconds }
    /// The time until which this process may rely on a claim that begins now.
    var validity: MonotonicTime { time.now() + ttl }

    /// Returns the condition that the lease of a claimed row has expired, or was never stored.
    static func hasExpired(in table: RunTable, at now: Int64) -> SQLQuery { "(\(expiry(in: table)) <= \(now))" }

    /// Returns the expression for the expiry of the lease of a claimed row.
    static func expiry(in table: RunTable) -> SQLQuery {
        "COALESCE((SELECT expires_at_ms FROM apus_leases WHERE apus_leases.id = \(table.name).run), 0)"
    }

    /// Locks an expired lease before its claims are taken, and returns false if it has just been renewed.
    ///
    /// A later renewal waits for this transaction, and then finds that it has lost those claims.
    static func revoke(_ id: String, at now: Int64, in connection: any SQLConnection) throws -> Bool {
        try connection.execute(
            """
            INSERT INTO apus_leases (id, expires_at_ms) VALUES (\(id), 0)
            ON CONFLICT (id) DO UPDATE SET expires_at_ms = 0 WHERE apus_leases.expires_at_ms <= \(now)
            """) == 1
    }

    /// Deletes the leases that have expired long ago, which is the same as having none.
    func purge() async throws {
        let isOld: SQLQuery = "expires_at_ms < \(clock.now() - 3_600_000)"
        guard try await !database.query("SELECT 1 FROM apus_leases WHERE \(isOld) LIMIT 1").isEmpty else { return }
        try await database.execute("DELETE FROM apus_leases WHERE \(isOld)")
    }

    var firstTerm: Term { Term(validUntil: time.now(), nextCheck: time.now() + ttl / 3) }

    /// Renews the lease while the queues have claims, and stops each run whose claim has ended. It returns when cancelled.
    func keep(claimsOf queues: [RunQueue]) async {
        var term: Term = firstTerm
        while (try? await time.sleep(until: term.nextCheck)) != nil, !Task.isCancelled {
            term = await check(claimsOf: queues, in: term)
        }
    }

    /// Performs one iteration of `keep`, and returns the term for the next.
    func check(claimsOf queues: [RunQueue], in term: Term) async -> Term {
        let start: MonotonicTime = time.now()
        var next = Term(validUntil: term.validUntil, nextCheck: start + ttl / 3)
        let claims: [[RunClaim]] = queues.map { queue in
            queue.claims.filter { claim in
                guard max(claim.validUntil, term.validUntil) <= start else { return claim.stop != .lost }
                // A run that was cancelled before keeps that reason, so its `stop` does not show the expiry.
                claim.stop(because: .lost)
                return false
            }
        }
        guard let first = claims.joined().map(\.validUntil).min() else { return next }
        let end: MonotonicTime = max(first, term.validUntil)
        do {
            next.validUntil = try await renew(Array(zip(queues, claims)), by: end)
        } catch {
            guard !Task.isCancelled else { return next }
            logger.warning("cannot renew the lease of the runs", metadata: ["error": "\(error)"])
            next.nextCheck = min(time.now() + ttl / 10, end)
        }
        return next
    }

    /// Returns the time until which the lease is valid. That counts from the statement, which may have waited for SQLite's writer.
    ///
    /// - Parameter end: when to give up. A renewal that could not be cancelled and succeeds later still counts.
    private func renew(_ claims: [(queue: RunQueue, claims: [RunClaim])], by end: MonotonicTime) async throws
        -> MonotonicTime
    {
        let committed = Locked<MonotonicTime?>(nil)
        do {
            return try await Deadline(expires: end).run(on: time) {
                let (valid, stops) = try await database.runRenewal { [self] connection in
                    let valid: MonotonicTime = validity
                    try connection.execute(each: [
                        """
                        INSERT INTO apus_leases (id, expires_at_ms) VALUES (\(id), \(expiry))
                        ON CONFLICT (id) DO UPDATE SET expires_at_ms = excluded.expires_at_ms
                        """
                    ])
                    return (valid, try claims.flatMap { try $0.queue.stops(among: $0.claims, in: connection) })
                }
                for (claim, reason) in stops { claim.stop(because: reason) }
                committed.withLock { $0 = valid }
                return valid
            }
        } catch {
            guard let valid = committed.withLock({ $0 }) else { throw error }
            return valid
        }
    }
}
