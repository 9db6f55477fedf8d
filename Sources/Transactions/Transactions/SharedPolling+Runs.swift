import ApusPrimitives
import ApusSQL

/// Waits for work in a table of sagas or workflows.
///
/// The queries test `MIN(column) IS NOT NULL` instead of `EXISTS`, because that makes PostgreSQL use the column's
/// index.
extension SharedPolling {
    /// Calls `wake` after each poll that finds a due saga or workflow run in `table`, until the task is cancelled.
    ///
    /// The poll looks only for runs that became due in the last 10 s, because searching all due times can be slow.
    /// Older runs are found by a separate search (see `waitForMaintenance`).
    func whenDue(in table: String, by clock: SteadyClock, _ wake: () -> Void) async {
        while !Task.isCancelled {
            await wait { hasDue(in: "\($0).\(table)", "BETWEEN \(clock.now() - 10_000) AND \(clock.now())") }
            wake()
        }
    }

    /// Waits until the periodic maintenance has something to check or delete in `table`: a run that is scheduled,
    /// executing or stuck, or an ended run that is older than `retention`.
    func waitForMaintenance(of table: String, retention: Duration, by clock: SteadyClock) async {
        await wait { schema in
            let name: String = "\(schema).\(table)"
            return """
                \(hasDue(in: name, "< \(SagaStore.never)"))
                OR (SELECT MIN(name) FROM \(raw: name) WHERE phase = 'stuck') IS NOT NULL
                OR (SELECT MIN(ended_at_ms) FROM \(raw: name)) < \(clock.wall() - retention.milliseconds)
                """
        }
    }
}

extension SQLDatabase {
    /// Returns how often a saga coordinator or workflow worker polls this database for due work: normally `interval`.
    /// If one poller checks many databases together (`sharedPoll`), each coordinator or worker polls only once a day,
    /// as a fallback.
    func ownPollInterval(_ interval: Duration) -> Duration { sharedPoll == nil ? interval : .seconds(86_400) }
}

private func hasDue(in table: String, _ range: SQLQuery) -> SQLQuery {
    "(SELECT MIN(due_at_ms) FROM \(raw: table) WHERE due_at_ms \(range) AND ended_at_ms IS NULL) IS NOT NULL"
}
