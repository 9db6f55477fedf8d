import ApusPrimitives
import ApusSQL

/// The poll conditions for a table of sagas or workflows. They use `MIN`, for which PostgreSQL always uses the index.
extension SharedPolling {
    /// Calls `wake` after each poll that finds a due run, until the task is cancelled.
    ///
    /// It looks back only 10 s, because an old PostgreSQL snapshot keeps all ended runs in the index, which slows a
    /// full search. `waitForMaintenance` finds the runs that were due earlier.
    func whenDue(in table: String, by clock: SteadyClock, _ wake: () -> Void) async {
        while !Task.isCancelled {
            await wait { hasDue(in: "\($0).\(table)", "BETWEEN \(clock.now() - 10_000) AND \(clock.now())") }
            wake()
        }
    }

    /// Waits until a run is scheduled, stuck or purgeable. The caller's next claim resumes runs and stores the clock.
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
