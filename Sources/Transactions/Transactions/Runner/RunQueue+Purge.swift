import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

extension RunQueue {
    /// Periodically updates the driver's gauges, and purges the runs that are past their retention.
    func maintain(_ driver: any RunDriver) async {
        while !Task.isCancelled {
            var isClear: Bool = false
            do {
                isClear = try await driver.maintain()
                let batch: Int = max(settings.purgeBatch, 1)
                while try await purge(endedBefore: retentionStart, limit: batch) == batch {}
                try await runner.lease.purge()
            } catch {
                if !Task.isCancelled {
                    runner.logger.warning("\(table.noun) maintenance failed", metadata: ["error": "\(error)"])
                }
            }
            try? await runner.time.sleep(for: runner.settings.pollInterval * 10)
            guard let poll = runner.database.sharedPoll else { continue }
            if isClear { await poll.wait { self.needsMaintenance(in: $0) } }
            wake()
        }
    }

    private var retentionStart: Int64 { runner.clock.wall() - settings.retention.milliseconds }

    /// Returns the condition that a run is due, stuck or past its retention, or will be due before the next maintenance.
    private func needsMaintenance(in schema: String) -> SQLQuery {
        let soon: Int64 = runner.clock.now() + (runner.settings.pollInterval * 60).milliseconds
        return """
            \(minimum("name", where: RunTable.isReady, in: schema)) IS NOT NULL
            OR \(minimum("due_at_ms", where: RunTable.isClaimed, in: schema)) IS NOT NULL
            OR \(minimum("due_at_ms", where: RunTable.isTimer, in: schema)) < \(soon)
            OR \(minimum("name", where: "phase = 'stuck'", in: schema)) IS NOT NULL
            OR \(minimum("ended_at_ms", where: "ended_at_ms IS NOT NULL", in: schema)) < \(retentionStart)
            """
    }

    /// Deletes up to `limit` runs that ended before `time`, and returns how many. It deletes nothing during a resharding.
    func purge(endedBefore time: Int64, limit: Int) async throws -> Int {
        let isOld: SQLQuery =
            "ended_at_ms < \(time) AND owner IS NULL AND \(table.isPurgeable) AND \(settings.purgedRuns)"
        let ended: [SQLRow] = try await runner.database.query(
            """
            SELECT id, \(table.storedBytes) AS apus_bytes FROM \(table.name) WHERE \(isOld)
            ORDER BY ended_at_ms LIMIT \(limit)
            """)
        var count: Int = 0
        for rows in try ended.splitBySize() {
            count += try await runner.database.transaction { [table, gate = admission?.gate] connection in
                if gate?.isMoving == true { return 0 }
                // Another runner may have purged a run, and a new one may have its ID.
                let ids: [SQLValue] = rows.map { $0.values[0] }
                let results: [Bool] = try connection.update(
                    each: ids.map { "DELETE FROM \(table.name) WHERE id = \($0) AND \(isOld)" })
                let deleted: [SQLValue] = zip(ids, results).filter(\.1).map(\.0)
                for child in table.children {
                    try connection.execute(each: deleted) { "DELETE FROM \(child) WHERE run = \($0)" }
                }
                return deleted.count
            }
        }
        return count
    }
}
