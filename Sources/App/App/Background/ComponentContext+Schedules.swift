import ApusPrimitives
import ApusRuntime
public import Foundation

extension ComponentContext {
    /// The longest wait after the database could not say whether a time has come.
    private static let recheckInterval: Duration = .seconds(5)

    /// Runs a job by the calendar, in one instance of the component or in each partition.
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
        do {
            let calendar: CalendarRecurrence = try CalendarRecurrence(expression, timeZone: timeZone)
            repeatJob(name, by: calendar, retry: retry, timeout: timeout, job)
        } catch {
            reject("the schedule '\(name)'", because: error)
        }
    }

    /// Runs a job at the component's first start and then once per interval, in one of its instances or in each partition.
    ///
    /// The time of the last start is in the database, so restarts do not change the rhythm. Runs never overlap: after
    /// downtime or a long run, the job runs once for all the times that it has missed. A run that fails is retried, and does
    /// not hold up the later times. After a resharding, the job may run early, so that no key waits for more than the interval.
    ///
    /// - Parameters:
    ///   - interval: from start to start. Less than a millisecond fails the start.
    ///   - retry: as for a `JobKind`. The retries end once a later run has succeeded.
    ///   - timeout: the positive time after which an attempt is cancelled and counts as failed. The default is an hour, or
    ///     the interval if that is longer.
    ///   - job: runs again after a crash.
    public func every(
        _ interval: Duration, _ name: String, retry: RetryPolicy = JobKind<NoContent>.defaultRetry,
        timeout: Duration? = nil, _ job: @escaping @Sendable () async throws -> Void
    ) {
        guard interval >= .milliseconds(1) else {
            return reject("the job '\(name)'", because: AppError("its interval is shorter than a millisecond"))
        }
        let recurrence = IntervalRecurrence(row: name, milliseconds: interval.milliseconds)
        repeatJob(name, by: recurrence, retry: retry, timeout: timeout ?? max(interval, .seconds(3_600))) { _ in
            try await job()
        }
    }

    /// Declares a kind of job, and a service that enqueues it for each time of `recurrence`.
    private func repeatJob(
        _ name: String, by recurrence: some Recurrence, retry: RetryPolicy, timeout: Duration,
        _ job: @escaping @Sendable (Date) async throws -> Void
    ) {
        let kind = JobKind<Int64>(RecurringRuns.kind(of: name), retry: retry, timeout: timeout, maxConcurrent: 1)
        let work: PeriodicWork = enqueuer(of: kind.name, named: name, by: recurrence)
        declare("the job '\(name)'") { parts in
            parts.jobs.append(name)
            parts.services.append(work)
        }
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
    }

    /// Returns the service that checks a recurrence at its times. Keys that move to this partition cause a check too.
    private func enqueuer(of kind: String, named name: String, by recurrence: some Recurrence) -> PeriodicWork {
        let state: Locked<RecurrenceState> = Locked(RecurrenceState())
        let check: @Sendable (StoredDatabase?) async throws -> Int64 = { [self] source in
            guard let worker else { return .max }
            let runs = RecurringRuns(kind: kind, partition: partition?.number, worker: worker, now: clock.milliseconds)
            let owed: Int64? = try await source?.database.read { try recurrence.owedTime(of: runs, in: $0) }
            let isFirst: Bool = state.withLock { !$0.hasChecked }
            let next: Int64 = try await database.transaction { sql in
                try recurrence.enqueueDueRun(of: runs, owed: owed, isFirstCheck: isFirst, in: sql)
            }
            state.withLock { $0.hasChecked = true }
            return next
        }
        let onArrival: @Sendable ([StoredDatabase]) async throws -> Void = { [component = instance.component] sources in
            _ = try await check(sources.first { $0.schema.name == component })
            state.withLock { $0.haveKeysArrived = true }
        }
        partition?.state.withLock { $0.arrivalHooks.append(onArrival) }
        // The wall clock is read again after this time, in case it has been set or keys have arrived.
        let maxPause: Duration = environment.workerSettings.pollInterval * 60
        var work = PeriodicWork(
            name: "the schedule '\(name)'",
            pause: { [clock] in
                min(maxPause, .milliseconds(state.withLock { max(0, $0.idle.upperBound - clock.milliseconds) }))
            },
            time: time, logger: logger
        ) { [clock] in
            let now: Int64 = clock.milliseconds
            guard state.withLock({ exchange(&$0.haveKeysArrived, with: false) || !$0.idle.contains(now) }) else {
                return
            }
            state.withLock { $0.idle = now..<now + Self.recheckInterval.milliseconds }
            let next: Int64 = try await check(nil)
            state.withLock { $0.idle = now..<max(now, next) }
        }
        work.isJob = true
        work.isMaintenance = name.hasPrefix(RecurringRuns.maintenancePrefix)
        return work
    }
}

/// The knowledge of one instance about a recurrence.
private struct RecurrenceState {
    /// The times at which no check is needed, in milliseconds since 1970.
    var idle: Range<Int64> = 0..<0
    var hasChecked: Bool = false
    /// Whether `idle` may be too long, because keys with an earlier time have arrived since the last check.
    var haveKeysArrived: Bool = false
}
