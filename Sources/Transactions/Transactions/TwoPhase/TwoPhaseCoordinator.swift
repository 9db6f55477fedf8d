import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusResilience
package import ApusRuntime
public import ApusSQL
public import Logging
public import ServiceLifecycle

/// Commits a transaction in several databases, or in none: two-phase commit with presumed abort (Mohan, Lindsay and
/// Obermarck, "Transaction Management in the R* Distributed Database Management System", 1986).
///
/// A *branch* is the part of a transaction in one database. Each branch is prepared, the decision to commit is written
/// to a log database, and then the branches are committed. A failure can leave branches prepared. `run()` recovers
/// them, so it must be running while `transaction` is used.
///
/// Several coordinators can share a log. Each must be registered in the log to write decisions. Recovery may have to
/// roll back the branch of another coordinator, which could be slow rather than dead. To stay atomic, recovery first
/// revokes that coordinator's registration, so that it can no longer decide to commit.
public final class TwoPhaseCoordinator: Service {
    public struct Settings: Sendable {
        /// The timeout for the body of one attempt, and separately for writing its decision.
        public var timeout: Duration = .seconds(10)
        /// The timeout of each commit or rollback of a branch, and of each call that recovery makes.
        public var callTimeout: Duration = .seconds(5)
        /// The retry policy for a transaction. A transaction is retried after a lock timeout, such as in a deadlock
        /// across servers. It is also retried if another coordinator presumed this one dead and blocked the commit (see
        /// `takeOverAfter`).
        public var retry = RetryPolicy(
            maxAttempts: 5, baseDelay: .milliseconds(100), maxDelay: .seconds(2), jitter: .full)
        /// How often each database is searched for prepared transactions that nobody has committed or rolled back.
        public var recoveryInterval: Duration = .seconds(1)
        /// How long another coordinator may leave a transaction prepared without deciding to commit it. After that,
        /// this coordinator presumes the other one dead, and rolls the transaction back. Keep this above `timeout`, or
        /// transactions that are merely slow will have to run again.
        public var takeOverAfter: Duration = .seconds(15)

        public init() {}
    }

    /// Creates the tables that store commit decisions. Apply these migrations to the database that you pass to `init`
    /// as `log`. The databases that take part in transactions need no extra tables.
    public static let migrations: [SQLMigration] = TwoPhaseLog.migrations

    struct State {
        /// This coordinator's registration in the log. Nil before it registers, and after `giveUp` has discarded it.
        var run: TwoPhaseRun?
        var lastSequence: Int64 = 0
        /// The transactions that a call of `transaction` is still handling, and when each began.
        var active: [TwoPhaseID: MonotonicTime] = [:]
        /// The executor of the task that commits or rolls back branches. A simulation sets it to control that task.
        var executor: (any TaskExecutor)?
    }

    public let owner: String
    package let monitor: PartMonitor
    let settings: Settings
    let time: TimeSource
    let logger: Logger
    let log: TwoPhaseLog
    /// The databases that take part in transactions, sorted by name.
    let participants: [TwoPhaseParticipant]
    let state = Locked(State())
    private let registration = Semaphore(permits: 1)

    /// Creates a coordinator. It does not connect yet, so the databases need not be available yet.
    ///
    /// - Parameters:
    ///   - databases: keyed by name. A name must always mean the same database, in every coordinator that shares `log`.
    ///   - log: stores the commit decisions. It is SQLite or PostgreSQL, with `migrations` applied. It may be on the
    ///     server of one of `databases`, but needs a connection pool of its own.
    ///   - owner: the name of this instance. Keep it across restarts, so that recovery immediately ends the
    ///     transactions that a crash left prepared. Two processes with the same name corrupt nothing, but make each
    ///     other's transactions fail.
    /// - Throws: `SQLError`: `cannotPrepare` if one of `databases` is of a type that has no prepared transactions;
    ///   `misuse` for invalid arguments.
    public init(
        databases: [String: any SQLDatabase], log: any SQLDatabase, owner: String, settings: Settings = Settings(),
        time: TimeSource = .continuous, logger: Logger = Logger(label: "apus.two-phase")
    ) throws {
        let durations: KeyValuePairs = [
            "timeout": settings.timeout, "callTimeout": settings.callTimeout,
            "recoveryInterval": settings.recoveryInterval, "takeOverAfter": settings.takeOverAfter,
        ]
        if let bad = durations.first(where: { $0.value <= .zero }) {
            throw SQLError(.misuse, "\(bad.key): must be positive")
        }
        guard !owner.isEmpty else { throw SQLError(.misuse, "owner: must not be empty") }
        guard !databases.isEmpty else { throw SQLError(.misuse, "databases: must not be empty") }
        participants = try databases.sorted { $0.key < $1.key }.map { name, database in
            guard let preparing = database as? any PreparingDatabase else {
                throw SQLError(
                    .cannotPrepare,
                    "\(name): \(type(of: database)) has no prepared transactions; use PostgreSQL, or a saga")
            }
            guard database as AnyObject !== log as AnyObject else {
                throw SQLError(
                    .misuse,
                    "\(name) is also the log: open it a second time for that, or a decision may wait for a connection "
                        + "behind the transactions that wait for its locks")
            }
            return TwoPhaseParticipant(name: name, database: preparing)
        }
        self.log = TwoPhaseLog(database: log)
        monitor = PartMonitor("TwoPhaseCoordinator", mustRun: true) {
            try await log.missingMigrations(TwoPhaseLog.migrations, named: "TwoPhaseCoordinator.migrations")
        }
        (self.owner, self.settings, self.time, self.logger) = (owner, settings, time, logger.lateBound)
    }

    /// Commits or rolls back the prepared transactions that were left behind, until shutdown or cancellation. Each
    /// database is handled independently. Failures are reported in `status`, and are not thrown.
    public func run() async throws {
        monitor.markStarted()
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                for participant in self.participants { group.addTask { await self.keepRecovering(participant) } }
            }
        }
    }

    /// Returns this coordinator's registration in the decision log, and registers the coordinator first if needed.
    /// Registering prevents any earlier coordinator with the same `owner` from committing.
    func currentRun() async throws -> TwoPhaseRun {
        if let run = state.withLock({ $0.run }) { return run }
        return try await within(settings.callTimeout, "the log") {
            try await self.registration.withPermit {
                if let run = self.state.withLock({ $0.run }) { return run }
                let run = try await self.log.beginRun(of: self.owner)
                self.state.withLock { $0.run = run }
                return run
            }
        }
    }

    func giveUp(_ run: TwoPhaseRun) {
        state.withLock { if $0.run == run { $0.run = nil } }
    }

    /// Runs `body`, and cancels it after `limit`. Unlike `Deadline.run`, it returns the result if `body` succeeds
    /// despite the cancellation, so that a successful commit is never reported as a timeout.
    ///
    /// - Throws: `SQLError.Code.interrupted` in place of the cancellation.
    func within<T: Sendable>(
        _ limit: Duration, _ subject: String, _ body: @escaping @Sendable () async throws -> T
    ) async throws -> T {
        let end = time.now() + limit
        return try await withThrowingTaskGroup(of: T?.self) { [time] group in
            group.addTask { try await body() }
            group.addTask {
                try? await time.sleep(until: end)
                return nil
            }
            defer { group.cancelAll() }
            do {
                for try await result in group {
                    if let result { return result }
                    group.cancelAll()
                }
                throw CancellationError()
            } catch is CancellationError where !Task.isCancelled && time.now() >= end {
                throw SQLError(.interrupted, "\(subject) took more than \(DurationText.rounded(limit))")
            }
        }
    }
}

extension TwoPhaseCoordinator: MonitoredPart {}
