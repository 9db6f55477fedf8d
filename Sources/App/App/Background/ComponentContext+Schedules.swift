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
        let idle: Locked<Range<Int64>> = Locked(0..<0)
        // The wall clock is read again after this time, in case it has been set.
        let maxPause: Duration = environment.workerSettings.pollInterval * 60
        var work = PeriodicWork(
            name: subject,
            pause: { [clock] in
                min(maxPause, .milliseconds(idle.withLock { max(0, $0.upperBound - clock.milliseconds) }))
            },
            time: time, logger: logger
        ) { [self] in
            let now: Int64 = clock.milliseconds
            guard !idle.withLock({ $0.contains(now) }) else { return }
            idle.withLock { $0 = now..<now + Self.jobRetryInterval.milliseconds }
            try await database.transaction { try self.enqueueRun(of: kind.name, in: calendar, row: row, at: now, $0) }
            idle.withLock { $0 = now..<(calendar.first(after: now) ?? .max) }
        }
        work.isJob = true
        declare("the job '\(name)'") { parts in
            parts.services.append(work)
            parts.jobs.append(name)
        }
    }

    /// Enqueues the latest time since the last check. The ID of its run keeps instances whose clocks differ from repeating it.
    private func enqueueRun(
        of name: String, in calendar: CalendarSchedule, row: String, at now: Int64, _ sql: any SQLConnection
    ) throws {
        let checked: Int64? = try sql.queryValue("SELECT started_at_ms FROM apus_jobs WHERE name = \(row)")
        try sql.execute(
            """
            INSERT INTO apus_jobs (name, started_at_ms) VALUES (\(row), \(now))
            ON CONFLICT (name) DO UPDATE SET started_at_ms = \(now)
            """)
        guard let worker, let time = calendar.last(after: checked ?? now, until: now) else { return }
        let id: String = "\(name)/\(WallClock.text(milliseconds: time))\(partition.map { "/p\($0.number)" } ?? "")"
        guard try worker.status(of: id, in: sql) == nil else { return }
        // Otherwise a job that is slower than its schedule would fall behind without bound.
        let late: SQLQuery = "SELECT id FROM apus_workflows WHERE due_at_ms <= \(now) AND name = \(name) AND token = 0"
        // The last parked run stays, so that its alert does not end.
        let parked: SQLQuery = "SELECT id FROM apus_workflows WHERE phase = 'stuck' AND name = \(name) ORDER BY id"
        let outdated: [String] = try sql.strings(late) + sql.strings(parked).dropLast()
        for old in outdated { _ = try worker.cancel(old, reason: "a later time is due", in: sql) }
        try worker.replace(id, with: name, input: time, delay: .zero, in: sql)
    }
}
