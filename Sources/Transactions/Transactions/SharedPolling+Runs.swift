import ApusPrimitives
import ApusSQL

/// Waits for work in a table of sagas or workflows. The queries only test whether a matching row exists. They are
/// written with `MIN`, because that makes PostgreSQL use an index.
extension SharedPolling {
    /// Calls `wake` after each poll that finds a due saga or workflow run in `table`, until the task is cancelled.
    ///
    /// A search of all due times can be slow, because PostgreSQL keeps the index entries of ended runs while any older
    /// transaction is open. So this poll covers only the last 10 s. `waitForMaintenance` covers the rest.
    func whenDue(in table: String, by clock: SteadyClock, _ wake: () -> Void) async {
        while !Task.isCancelled {
            await wait { hasDue(in: "\($0).\(table)", "BETWEEN \(clock.now() - 10_000) AND \(clock.now())") }
            wake()
        }
    }

    /// Waits until `table` has a run that needs periodic maintenance. That is a run with a due time (past or future),
    /// a stuck run, or a run that ended more than `retention` ago and can be purged.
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
    /// Returns how often a coordinator or worker polls by itself: `interval`, or daily if `sharedPoll` polls for it.
    func ownPollInterval(_ interval: Duration) -> Duration { sharedPoll == nil ? interval : .seconds(86_400) }
}

private func hasDue(in table: String, _ range: SQLQuery) -> SQLQuery {
    "(SELECT MIN(due_at_ms) FROM \(raw: table) WHERE due_at_ms \(range) AND ended_at_ms IS NULL) IS NOT NULL"
}
