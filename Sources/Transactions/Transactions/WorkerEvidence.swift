import ApusPrimitives
import ApusRuntime
import ApusSQL

/// Finds out from the database whether another process executes the sagas or workflows that this one only enqueues.
struct WorkerEvidence: Sendable {
    let database: any SQLDatabase
    let table: String
    let clock: SteadyClock
    let owner: String
    /// How long due work may stay unclaimed before the readiness check (`monitor`) concludes that no worker is running.
    let claimTTL: Duration

    /// Returns a readiness check with two conditions: the tables exist, and some process executes the queued work.
    func monitor(named name: String, migrations: [SQLMigration]) -> PartMonitor {
        let start = clock.wall()
        let hasSeenWorker = Locked(false)
        return PartMonitor(name, mustRun: false) {
            try await database.missingMigrations(migrations, named: "\(name).migrations")
        } runsElsewhere: {
            // Having seen a worker once is enough. The check is meant to catch a deployment without any worker, and
            // must not make this process unready when a worker has an outage.
            if hasSeenWorker.withLock({ $0 }) { return true }
            return try await database.read { connection in
                guard try hasWorked(since: start, in: connection) else { return try mayBeIdle(in: connection) }
                hasSeenWorker.withLock { $0 = true }
                return true
            }
        }
    }

    private func hasWorked(since start: Int64, in connection: any SQLConnection) throws -> Bool {
        try hasRow("ended_at_ms >= \(start)", in: connection)
            || hasRow("due_at_ms > \(clock.now()) AND ended_at_ms IS NULL AND owner <> \(owner)", in: connection)
    }

    /// Returns whether the workers might just be idle, rather than missing. That is plausible if some worker has used
    /// this database before, and no work is overdue.
    private func mayBeIdle(in connection: any SQLConnection) throws -> Bool {
        try (clock.isMarkedAsUsed(in: connection) || hasRow("ended_at_ms IS NOT NULL", in: connection))
            && !hasRow("due_at_ms < \(clock.now() - claimTTL.milliseconds) AND ended_at_ms IS NULL", in: connection)
    }

    private func hasRow(_ condition: SQLQuery, in connection: any SQLConnection) throws -> Bool {
        try !connection.query("SELECT 1 FROM \(raw: table) WHERE \(condition) LIMIT 1").isEmpty
    }
}
