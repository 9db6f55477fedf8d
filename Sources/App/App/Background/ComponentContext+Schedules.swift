import ApusPrimitives
import ApusRuntime
public import Foundation

extension ComponentContext {
    /// Runs a job by the calendar, in one instance of the component or in each partition. It needs `BackgroundTables.migrations`.
    ///
    /// A time that daylight saving time skips is late by the length of the gap. A repeated time runs only once, unless the
    /// expression has every hour. After downtime or a long run, only the latest missed time runs. Runs never overlap. An
    /// invalid expression or zone fails the start.
    ///
    /// - Parameters:
    ///   - expression: the five fields of cron, such as `30 2 * * MON-FRI`. The day `L` is the last of its month.
    ///   - timeZone: an IANA name, such as `Europe/Berlin`.
    ///   - retry: as for a `JobKind`, like `timeout`.
    ///   - job: gets the time for which it was scheduled, and runs again after a crash.
    public func schedule(
        _ name: String, cron expression: String, timeZone: String,
        retry: RetryPolicy = JobKind<NoContent>.defaultRetry, timeout: Duration = .seconds(600),
        _ job: @escaping @Sendable (Date) async throws -> Void
    ) {
        let subject: String = "the schedule '\(name)'"
        let calendar: CalendarSchedule
        do { calendar = try CalendarSchedule(expression, timeZone: timeZone) } catch {
            return reject(subject, because: error)
        }
        let kind = JobKind<Int64>(
            BackgroundTables.schedulePrefix + name, retry: retry, timeout: timeout, maxConcurrent: 1)
        self.job(kind) { [partition] time, _ in
            let date = Date(timeIntervalSince1970: Double(time) / 1_000)
            guard let partition else { return try await job(date) }
            let isDone: Locked<Bool> = Locked(false)
            try await partition.betweenMoves {
                try await job(date)
                isDone.withLock { $0 = true }
            }
            var interruption: Problem = .unavailable("A resharding has interrupted the run.")
            // Such a failure costs no attempt.
            interruption.wasNotSent = true
            guard isDone.withLock({ $0 }) else { throw interruption }
        }
        // A changed expression has its own row, or it would seem to have missed a time.
        let row: String = "\(kind.name) \(expression) \(timeZone)"
        let check: @Sendable ([StoredDatabase]) async throws -> Void = { [self] sources in
            try await enqueueRun(of: kind.name, in: calendar, row: row, sources: sources)
        }
        partition?.state.withLock { $0.arrivalHooks.append(check) }
        let idle: Locked<Range<Int64>> = Locked(0..<0)
        // The wall clock is read again after this time, in case it has been set.
        let maxInterval: Duration = environment.workerSettings.pollInterval * 60
        var work = PeriodicWork(
            name: subject,
            pause: { [clock] in
                min(maxInterval, .milliseconds(idle.withLock { max(0, $0.upperBound - clock.milliseconds) }))
            },
            time: time, logger: logger
        ) { [self] in
            let now: Int64 = clock.milliseconds
            guard !idle.withLock({ $0.contains(now) }) else { return }
            idle.withLock { $0 = now..<now + Self.jobRetryInterval.milliseconds }
            try await check([])
            idle.withLock { $0 = now..<(calendar.first(after: now) ?? .max) }
        }
        work.isJob = true
        declare("the job '\(name)'") { parts in
            parts.services.append(work)
            parts.jobs.append(name)
        }
    }

    /// Enqueues the latest time since the last check. The ID of its run keeps instances whose clocks differ from repeating it.
    ///
    /// - Parameter sources: the databases of a partition whose keys are moving here, and would miss a time that it has yet to run.
    private func enqueueRun(of name: String, in calendar: CalendarSchedule, row: String, sources: [StoredDatabase])
        async throws
    {
        let now: Int64 = clock.milliseconds
        @Sendable func missed(_ sql: any SQLConnection) throws -> Int64? {
            let checked: Int64? = try sql.queryValue("SELECT started_at_ms FROM apus_jobs WHERE name = \(row)")
            return calendar.last(after: checked ?? now, until: now)
        }
        let runs: SQLQuery = "FROM apus_workflows WHERE name = \(name)"
        let last: SQLQuery = "SELECT CAST(input AS BIGINT) \(runs) AND ended_at_ms IS NULL ORDER BY id DESC LIMIT 1"
        let source: StoredDatabase? = sources.first { $0.schema.name == instance.component }
        let owed: Int64? = try await source?.database.read { try missed($0) ?? $0.queryValue(last, as: Int64.self) }
        try await database.transaction { [self] sql in
            let latest: Int64? = try [missed(sql), owed].compactMap { $0 }.max()
            try sql.execute(
                """
                INSERT INTO apus_jobs (name, started_at_ms) VALUES (\(row), \(now))
                ON CONFLICT (name) DO UPDATE SET started_at_ms = \(now)
                """)
            guard let worker, let time = latest else { return }
            let id: String = "\(name)/\(WallClock.text(milliseconds: time))\(partition.map { "/p\($0.number)" } ?? "")"
            guard try owed != nil || worker.status(of: id, in: sql) == nil else { return }
            // A job that is slower than its schedule must not fall behind without bound. The last parked run keeps the alert raised.
            let late: [String] = try sql.strings("SELECT id \(runs) AND due_at_ms <= \(now) AND token = 0")
            let parked: [String] = try sql.strings("SELECT id \(runs) AND phase = 'stuck' ORDER BY id").dropLast()
            for old in late + parked where old < id { _ = try worker.cancel(old, reason: "superseded", in: sql) }
            try worker.replace(id, with: name, input: time, delay: .zero, in: sql)
        }
    }
}
