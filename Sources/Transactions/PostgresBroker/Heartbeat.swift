import ApusMessaging
import ApusSQL
import Foundation

/// Renews the lease of a process, and reads the other processes, the server's time and the next delayed message.
final class Heartbeat {
    private static let interval: Duration = .seconds(1)
    private static let leaseMilliseconds: Int = 6_000
    /// The number of heartbeats between full scans, which find rows that a slow commit or a clock step left behind.
    private static let fullScanPeriod: Int = 300

    var due: ContinuousClock.Instant = .now
    /// The live processes of each group, sorted, by `GroupKey.text`.
    private(set) var processes: [String: [String]] = [:]
    private(set) var delayedDue: UnixTime?
    private var count: Int = 0
    private var last: UnixTime = 0
    private var graceEnd: UnixTime = 0
    private var skew: Int = 0

    /// The time by the server's clock.
    var now: UnixTime { Date().unixTime + skew }
    /// False shortly after an outage, while the other processes have had no chance to renew their leases.
    var maySteal: Bool { last >= graceEnd }

    func step(for sessions: [GroupSession], in tables: BrokerTables) -> BrokerStep {
        let own: [String] = sessions.filter { !$0.members.isEmpty }.flatMap { session in
            Array(repeating: session.key.text, count: 1 + session.members.values.count { $0 > 0 })
        }
        let since: UnixTime =
            count % Self.fullScanPeriod == 0 ? 0 : min(last - Self.leaseMilliseconds, delayedDue ?? .max)
        let query: SQLQuery = """
            WITH old AS (DELETE FROM apus_broker_members WHERE expires_ms >= \(since)
                AND (process = \(tables.process) OR expires_ms < \(BrokerTables.now))),
            new AS (INSERT INTO apus_broker_members SELECT \(BrokerTables.now) + \(Self.leaseMilliseconds), \(tables.process),
                \(own.joined(separator: ",")) WHERE \(own.count) > 0)
            SELECT \(BrokerTables.now) AS now, (\(BrokerTables.members) AND process <> \(tables.process)) AS members,
                (SELECT due_ms FROM apus_broker_delayed WHERE due_ms >= \(since) ORDER BY due_ms LIMIT 1) AS due
            """
        let sent: UnixTime = Date().unixTime
        due = .now + Self.interval
        return BrokerStep(statements: [query]) { [self] rows in
            let time: UnixTime = try rows[0].decode("now")
            // The estimated skew is corrected only as far as needed to agree with this round trip.
            skew = min(max(skew, time - Date().unixTime), time - sent)
            if count > 0, time - last > Self.leaseMilliseconds / 2 { graceEnd = time + Self.leaseMilliseconds / 2 }
            (last, count, delayedDue) = (time, count + 1, try rows[0].decode("due"))
            var all: [String: [String]] = BrokerTables.members(in: try rows[0].decode("members"))
            for group in own { all[group, default: []].append(tables.process) }
            processes = all.mapValues { Set($0).sorted() }
        }
    }
}
