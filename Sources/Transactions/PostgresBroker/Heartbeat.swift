import ApusMessaging
import ApusSQL
import Foundation

/// Renews the lease of a process, and reads the other processes, the server's time and the next delayed message.
///
/// While nothing happens, a beat returns only a digest of all that, and of the partitions. A full one follows if that changes.
final class Heartbeat {
    private static let interval: Duration = .seconds(1)
    private static let quietInterval: Duration = .seconds(2)
    private static let leaseMilliseconds: Int = 6_000
    /// The number of heartbeats between full scans, which find rows that a slow commit or a clock step left behind.
    private static let fullScanPeriod: Int = 300

    private(set) var due: ContinuousClock.Instant = .now
    /// Whether the next beat needs to return only the digest.
    private var isQuiet: Bool = false
    /// The live processes of each group, sorted, by `GroupKey.text`.
    private(set) var processes: [String: [String]] = [:]
    private(set) var delayedDue: UnixTime?
    private var count: Int = 0
    private var last: UnixTime = 0
    private var graceEnd: UnixTime = 0
    private var skew: Int = 0
    private var digest: Int64?
    /// Whether `hurry` was called since the last beat began.
    private var isHurried: Bool = false
    /// Until then, no other process takes a partition from this one.
    private var safeUntil: ContinuousClock.Instant = .now

    /// The time by the server's clock.
    var now: UnixTime { Date().unixTime + skew }
    /// False shortly after an outage, while the other processes have had no chance to renew their leases.
    var maySteal: Bool { last >= graceEnd }

    var holdsLease: Bool { .now < safeUntil }

    /// Makes a full beat due.
    func hurry() {
        due = .now
        isQuiet = false
        isHurried = true
    }

    func noteFailure() {
        safeUntil = .now
        hurry()
    }

    /// - Returns: also whether it is a full beat, after which the partitions must be read and assigned.
    func step(for sessions: [GroupSession], in tables: BrokerTables) -> (step: BrokerStep, isFull: Bool) {
        let own: [String] = sessions.filter { !$0.members.isEmpty }.flatMap { session in
            Array(repeating: session.key.text, count: 1 + session.members.values.count { $0 > 0 })
        }
        let since: UnixTime =
            count % Self.fullScanPeriod == 0 ? 0 : min(last - Self.leaseMilliseconds, delayedDue ?? .max)
        let partitions: SQLQuery = BrokerTables.table(
            of: sessions.flatMap { session in session.leases.indices.map { (session.key, $0, 0) } })
        let isFull: Bool = !isQuiet || sessions.contains(where: \.needsAssignment)
        let details: SQLQuery = isFull ? ", members, due" : ""
        let query: SQLQuery = """
            WITH old AS (DELETE FROM apus_broker_members WHERE expires_ms >= \(since)
                AND (process = \(tables.process) OR expires_ms < \(BrokerTables.now))),
            new AS (INSERT INTO apus_broker_members SELECT \(BrokerTables.now) + \(Self.leaseMilliseconds), \(tables.process),
                \(own.joined(separator: ",")) WHERE \(own.count) > 0),
            seen AS MATERIALIZED (SELECT (\(BrokerTables.members) AND process <> \(tables.process)) AS members,
                (SELECT due_ms FROM apus_broker_delayed WHERE due_ms >= \(since) ORDER BY due_ms LIMIT 1) AS due,
                (SELECT string_agg(concat_ws(' ', head, version, owner), ',' ORDER BY place)
                    FROM \(partitions) \(BrokerTables.latest)) AS partitions)
            SELECT \(BrokerTables.now) AS now, hashtextextended(concat_ws('/', members, due, partitions), 0) AS digest\(details)
            FROM seen
            """
        let sent: UnixTime = Date().unixTime
        let start: ContinuousClock.Instant = .now
        due = start + Self.interval
        isHurried = false
        return (
            BrokerStep(statements: [query]) { [self] rows in
                let time: UnixTime = try rows[0].decode("now")
                let couldSteal: Bool = maySteal
                // The estimated skew is corrected only as far as needed to agree with this round trip.
                skew = min(max(skew, time - Date().unixTime), time - sent)
                if count > 0, time - last > Self.leaseMilliseconds / 2 { graceEnd = time + Self.leaseMilliseconds / 2 }
                last = time
                count += 1
                safeUntil = start + .milliseconds(Self.leaseMilliseconds / 2)
                let current: Int64 = try rows[0].decode("digest")
                let isUnchanged: Bool = exchange(&digest, with: current) == current && couldSteal && maySteal
                isQuiet = isUnchanged && !isHurried
                if isQuiet { due = start + Self.quietInterval }
                guard isFull else { return isQuiet ? () : hurry() }
                delayedDue = try rows[0].decode("due")
                var all: [String: [String]] = BrokerTables.members(in: try rows[0].decode("members"))
                for group in own { all[group, default: []].append(tables.process) }
                processes = all.mapValues { Set($0).sorted() }
            }, isFull
        )
    }
}
