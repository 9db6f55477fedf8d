import ApusPrimitives
import ApusRuntime
import ApusSQL

/// Finds out from the database whether another process executes the sagas or workflows that this one only enqueues.
struct WorkerEvidence: Sendable {
    let runner: Runner
    let table: RunTable

    /// Returns a readiness check with two conditions: the tables exist, and some process executes the queued work.
    func monitor(named name: String, migrations: [SQLMigration]) -> PartMonitor {
        let start = runner.clock.wall()
        let hasSeenWorker = Locked(false)
        return PartMonitor(name, mustRun: false) {
            try await runner.database.missingMigrations(migrations, named: "\(name).migrations")
        } runsElsewhere: {
            // Having seen a worker once is enough. The check is meant to catch a deployment without any worker, and
            // must not make this process unready when a worker has an outage.
            if hasSeenWorker.withLock({ $0 }) { return true }
            return try await runner.database.read { connection in
                guard try hasWorked(since: start, in: connection) else { return try mayBeIdle(in: connection) }
                hasSeenWorker.withLock { $0 = true }
                return true
            }
        }
    }

    private func hasWorked(since start: Int64, in connection: any SQLConnection) throws -> Bool {
        let now: Int64 = runner.clock.now()
        let isHeld: SQLQuery = "(due_at_ms > \(now) OR NOT \(RunLease.hasExpired(in: table, at: now)))"
        return try hasRow("ended_at_ms >= \(start)", in: connection)
            || hasRow("\(RunTable.isClaimed) AND owner <> \(runner.owner) AND \(isHeld)", in: connection)
    }

    /// Returns whether the workers might just be idle, rather than missing. That is plausible if some worker has used
    /// this database before, and no work is overdue.
    private func mayBeIdle(in connection: any SQLConnection) throws -> Bool {
        let isLate: SQLQuery = "due_at_ms < \(runner.clock.now() - runner.settings.claimTTL.milliseconds)"
        return try
            (SteadyClock.isMarkedAsUsed(table.clockTable, in: connection)
            || hasRow("ended_at_ms IS NOT NULL", in: connection))
            && !hasRow(table.isUnfinished(where: isLate), in: connection)
    }

    private func hasRow(_ condition: SQLQuery, in connection: any SQLConnection) throws -> Bool {
        try !connection.query("SELECT 1 FROM \(table.name) WHERE \(condition) LIMIT 1").isEmpty
    }
}
