import ApusKV
import ApusPrimitives
import ApusSQL

/// Revokes the leases that have run out on the server's clock. Every process has one, and all times are in microseconds.
struct LeaseExpirer {
    private static let busyInterval: Duration = .seconds(1)
    /// The longest time between two reads of a quiet log. The registry of a process reads it a little more often anyway.
    private static let quietInterval: Duration = .seconds(4)
    /// A check that is later than this counts as an outage, in which holders may have been unable to renew.
    private static let maxDelay: Duration = .milliseconds(1_500)
    /// Bounds the grace period after a start or an outage, so that frequent ones cannot keep long leases forever.
    private static let maxGrace: Int64 = 60_000_000
    private static let maxLeasesPerStatement: Int = 1_000
    private static let maxInquiries: Int = 100

    let log: StoreLog
    /// The last known renewals, which save reading the leases that cannot be due yet.
    private var renewals: [LeaseID: Int64] = [:]
    private var lastCheck: Int64 = 0
    private var contactSince: Int64 = 0
    /// The time within which the next check is planned.
    private var interval: Duration = Self.busyInterval

    init(_ log: StoreLog) {
        self.log = log
    }

    /// Returns the time until the next call of `poll`.
    static func delay(of log: StoreLog) -> Duration {
        guard let age = log.lastRead?.age, age < quietInterval else { return busyInterval }
        return min(busyInterval, quietInterval - age)
    }

    /// Reads the log and checks the leases. While the log is quiet and no lease can be due, anybody's recent read will do.
    mutating func poll() async throws {
        renewals.merge(log.inquiries.withLock { exchange(&$0.found, with: [:]) }) { $1 }
        // After a failure, the next check thus counts as late.
        let planned: Duration = exchange(&interval, with: Self.busyInterval)
        let time: ServerTime
        if let last = log.lastRead, last.age < planned, planned == Self.quietInterval,
            candidates(at: last.estimate, serverStart: last.started).isEmpty
        {
            time = last
        } else {
            time = try await log.catchUp()
        }
        try await check(at: time.now, serverStart: time.started, after: planned)
        if log.isQuiet { interval = Self.quietInterval }
        let now: Int64 = time.estimate
        let halfExpired: [LeaseID] = log.replica.store.leases
            .filter { now - renewals[$0.id, default: 0] >= $0.grantedTTLSeconds * 500_000 }
            .prefix(Self.maxInquiries).map(\.id)
        log.inquiries.withLock { $0.wanted = halfExpired }
    }

    /// - Parameter planned: the intended time since the previous check.
    mutating func check(at now: Int64, serverStart: Int64, after planned: Duration = busyInterval) async throws {
        // Reset first, so that a failed check counts as an outage.
        let gap: Duration = .microseconds(abs(now - exchange(&lastCheck, with: 0)))
        if log.hasMissedRenewal.withLock({ exchange(&$0, with: false) }) || gap > planned + Self.maxDelay {
            contactSince = now
        }
        try await expire(at: now, serverStart: serverStart)
        lastCheck = now
    }

    private func isDue(_ lease: Lease, renewed: Int64?, at now: Int64, serverStart: Int64) -> Bool {
        let ttl: Int64 = lease.grantedTTLSeconds * 1_000_000
        return now - max(renewed ?? 0, serverStart) >= ttl && now - contactSince >= min(ttl, Self.maxGrace)
    }

    /// Returns leases that are due unless they have been renewed since their last known renewal.
    private func candidates(at now: Int64, serverStart: Int64) -> [Lease] {
        let due: [Lease] = log.replica.store.leases.filter {
            isDue($0, renewed: renewals[$0.id], at: now, serverStart: serverStart)
        }
        return Array(due.prefix(Self.maxLeasesPerStatement))
    }

    private mutating func expire(at now: Int64, serverStart: Int64) async throws {
        let store: KVStore = log.replica.store
        if renewals.count > 2 * store.leaseCount { renewals = renewals.filter { store.lease($0.key) != nil } }
        let candidates: [Lease] = candidates(at: now, serverStart: serverStart)
        guard !candidates.isEmpty else { return }
        let rows: [SQLRow] = try await log.transaction([StoreTables.renewals(of: candidates.map(\.id))]) { $1 }
        var due: [(id: LeaseID, renewed: Int64?)] = []
        for (lease, row) in zip(candidates, rows) {
            let renewed: Int64? = try row.decode(at: 0)
            renewals[lease.id] = renewed
            if isDue(lease, renewed: renewed, at: now, serverStart: serverStart) { due.append((lease.id, renewed)) }
        }
        guard !due.isEmpty else { return }
        _ = try await log.append { [due] connection in
            // A renewal in the meantime has changed the key of the row, and wins.
            let deleted: [[SQLRow]] = try connection.query(
                each: due.map {
                    "DELETE FROM apus_store_leases WHERE id = \($0.id.rawValue) AND renewed = \($0.renewed ?? 0) RETURNING id"
                })
            return zip(due, deleted).filter { $0.renewed == nil || !$1.isEmpty }.map { .revoke($0.0.id) }
        }
    }
}
