import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusResilience
package import ApusRuntime
public import ApusSQL
public import Logging
public import ServiceLifecycle

/// Runs sagas to completion, and resumes them after a crash.
///
/// A saga is a row in the service's own database, inserted in the same transaction as the writes that trigger it. By
/// default the saga's progress is committed before each step begins, so after a crash the interrupted step is known,
/// and runs again with the same idempotency key.
///
/// Several coordinators, in one or several processes, can share a database. One of them at a time holds the claim on a
/// saga, and keeps it by renewing its lease. Each claim has a higher fencing token than the last, and every
/// write is conditional on that token. A coordinator that has lost a claim stops running the saga immediately.
public final class SagaCoordinator: Service {
    public struct Settings: Sendable {
        /// The maximum number of sagas that run concurrently. A saga that waits for its next attempt does not count.
        public var maxConcurrent = 64
        /// The maximum size of a state as JSON, in bytes. A larger one fails the start with `SagaError.Code.tooLarge`,
        /// and an action that makes the state larger than this compensates the saga.
        public var maxStateBytes: Int = 4 << 20
        /// The total size of the running sagas' states above 16 KiB, in bytes; at least 1. Further such sagas queue in
        /// the database. As much again may be waiting to be stored; then a start throws `SagaError.Code.overloaded`.
        public var maxRunningBytes: Int = 16 << 20
        /// How long a claim lasts without renewal; then another coordinator takes the saga over.
        public var claimTTL: Duration = .seconds(10)
        /// How often to query the database for due sagas, in addition to the queries that `wake` triggers.
        public var pollInterval: Duration = .seconds(1)
        /// The time limit of a graceful shutdown. For the first third of it, the coordinator tries to run its sagas to
        /// their end, since after an upgrade the next version might not be able to resume them. In the remaining time,
        /// running steps may finish, but no new ones begin.
        public var shutdownTimeout: Duration = .seconds(10)
        /// How long a saga is kept in the database after it has ended. It is then deleted.
        public var retention: Duration = .seconds(7 * 86_400)
        /// The maximum number of ended sagas that one transaction deletes; at least 1.
        public var purgeBatch = 500
        /// Limits how often failed steps are retried; nil is unlimited. Each step of a saga definition has its own
        /// budget, as does its compensation. All sagas of that definition share these budgets.
        ///
        /// The default allows 10 retries a second, plus two for each successful attempt. So a service that is down gets
        /// only 10 retries a second for a step, however many sagas wait.
        public var retryBudget: RetryBudget.Configuration? = RetryBudget.Configuration(share: 2, floorPerSecond: 10)
        /// How long a compensation, confirm or cancel may keep failing, counted from its first attempt. After that, it
        /// is reported as overdue and listed for an operator, and the retries continue.
        public var overdueAfter: Duration = .seconds(60)
        /// How long a saga's progress may stay unsaved, if the saga does not save after every step (see
        /// `Saga.checkpoints`). The coordinator checks this once per `pollInterval`, and saves any older progress.
        public var maxUnsavedTime: Duration = .milliseconds(500)

        public init() {}
    }

    /// The migrations that create the saga tables. Pass them to `SQLDatabase.migrate` before running a coordinator.
    /// They are tracked separately from the application's own migrations.
    public static let migrations: [SQLMigration] = SagaStore.migrations

    /// An optional migration that needs fewer index entries for each saga. Apply it after `migrations`.
    ///
    /// Apply this migration only to a new database, or once every program that uses the database includes it. A program
    /// that lacks this migration can no longer migrate the database afterwards. The migration rebuilds an index, and blocks
    /// writes while it does so.
    public static let compactMigration: SQLMigration = SagaStore.compactMigration

    public let owner: String
    package let monitor: PartMonitor
    let settings: Settings
    let time: TimeSource
    let clock: SteadyClock
    let logger: Logger
    let store: SagaStore
    let starts: SQLBatch<SagaStore.NewRow, Void>
    let metrics = SagaMetrics()
    let traces = SagaTraces()
    package let queue: RunQueue
    let definitions = Locked<[String: SagaDefinition]>([:])
    let observers = Locked<[Observer]>([])
    /// The progress of the sagas that are running here.
    let progress: Locked<[String: SagaProgress]> = Locked([:])
    let capacity: Locked<SagaCapacity> = Locked(SagaCapacity())
    /// The total size of the large states that are being stored.
    let startingBytes: Locked<Int> = Locked(0)
    let budgets: SagaBudgets
    private let overdueAfter: Locked<Duration>

    struct Observer {
        var ended: (@Sendable (SagaStatus) -> Void)?
        var overdue: (@Sendable (SagaStatus, SagaStepStatus) -> Void)?
        var resolved: (@Sendable (String, String, any SQLConnection) throws -> Void)?
    }

    /// - Parameters:
    ///   - database: stores the sagas; `migrations` must have been applied before `run`.
    ///   - owner: the name of this instance, such as "order-1". Keep it the same across restarts, so that a restarted
    ///     coordinator can take over its earlier claims immediately. Two instances must not use one name at the same
    ///     time; if they do, the second fences off the first, so that only one of them writes to a saga.
    ///   - wallClock: milliseconds since 1970. The clocks of all coordinators of a database must agree to within a
    ///     fraction of `claimTTL`.
    public convenience init(
        database: any SQLDatabase, owner: String, settings: Settings = Settings(), time: TimeSource = .continuous,
        wallClock: @escaping @Sendable () -> Int64 = SagaCoordinator.systemMilliseconds,
        logger: Logger = Logger(label: "apus.saga")
    ) {
        let timing = Runner.Settings(
            claimTTL: settings.claimTTL, pollInterval: settings.pollInterval, shutdownTimeout: settings.shutdownTimeout)
        self.init(
            on: Runner(
                database: database, owner: owner, settings: timing, time: time, wallClock: wallClock, logger: logger),
            settings: settings)
    }

    /// Creates a coordinator on a runner that may have other drivers. The runner's own timing replaces that of `settings`.
    package init(on runner: Runner, settings: Settings) {
        owner = runner.owner
        self.settings = settings
        budgets = SagaBudgets(settings.retryBudget)
        overdueAfter = Locked(settings.overdueAfter)
        time = runner.time
        clock = runner.clock
        logger = runner.logger
        store = SagaStore(runner: runner)
        queue = RunQueue(
            SagaStore.table, of: runner,
            settings: RunQueue.Settings(
                capacity: settings.maxConcurrent, maxStateBytes: settings.maxRunningBytes,
                retention: settings.retention,
                purgeBatch: settings.purgeBatch, finishesAtShutdown: true))
        monitor = WorkerEvidence(runner: runner, table: SagaStore.table)
            .monitor(named: "SagaCoordinator", migrations: Self.migrations)
        starts = runner.database.batched { [store] rows, connection in
            try store.insert(rows, in: connection)
            return rows.map { _ in }
        }
    }

    /// The machine's clock, in milliseconds since 1970.
    public static let systemMilliseconds: @Sendable () -> Int64 = {
        WallClock.system.milliseconds
    }

    /// Registers `saga`. Call it before `run`, on every coordinator of the database.
    ///
    /// A stored saga is skipped by any coordinator that lacks its definition or one of its steps, or cannot decode its
    /// state. After 30 s without a coordinator that can run it, the saga is shown as `stuck`.
    public func register<State>(_ saga: Saga<State>) {
        monitor.requireRun()
        let definition = SagaDefinition(saga)
        definitions.withLock { definitions in
            precondition(definitions[saga.name] == nil, "the saga \(saga.name) is already registered")
            definitions[saga.name] = definition
        }
        queue.register(saga.name)
    }

    /// Registers the saga definitions of `other`, for a command-line tool that manages sagas without running them.
    package func register(sagasOf other: SagaCoordinator) {
        let others: [String: SagaDefinition] = other.definitions.withLock { $0 }
        definitions.withLock { $0.merge(others) { own, _ in own } }
    }

    /// Calls `observer` for each saga that this coordinator ends, once the end is on disk. `observer` must not block.
    public func onEnd(_ observer: @escaping @Sendable (SagaStatus) -> Void) {
        observers.withLock { $0.append(Observer(ended: observer)) }
    }

    /// Replaces `Settings.retryBudget` at run time. The budgets keep their counts of calls and retries.
    public func update(retryBudget: RetryBudget.Configuration?) {
        budgets.update(retryBudget, at: time.now())
    }

    /// Replaces `Settings.maxConcurrent` at run time. Running sagas continue.
    public func update(maxConcurrent: Int) {
        queue.state.withLock { $0.scheduler.capacity = maxConcurrent }
        wake()
    }

    /// Replaces `Settings.overdueAfter` at run time.
    public func update(overdueAfter: Duration) {
        self.overdueAfter.withLock { $0 = overdueAfter }
    }

    func machine(for record: SagaRecord, of definition: SagaDefinition) -> SagaMachine {
        SagaMachine(
            record: record, plans: definition.plans, overdueAfter: overdueAfter.withLock { $0 },
            skipping: definition.skipping)
    }

    func logger(for saga: ClaimedSaga) -> Logger {
        var logger = logger
        logger[metadataKey: "saga"] = "\(saga.record.name)"
        logger[metadataKey: "saga_id"] = "\(saga.record.id)"
        return logger
    }

    /// Whether a new saga would have to queue, because `maxConcurrent` sagas are running or others are already queuing.
    public var isSaturated: Bool { queue.isSaturated }

    /// Returns nil if there is no such saga, or if it was purged.
    public func status(of id: String) async throws -> SagaStatus? {
        try await store.status(of: id, known: Set(names), at: clock.now())
    }

    /// Returns the status of a saga that this coordinator is running, without querying the database. Returns nil for
    /// any other saga, such as one that is queued, is waiting for a retry or has ended.
    ///
    /// The status may include unsaved steps, which would run again after a crash. A final phase is shown only once it
    /// is saved.
    public func runningStatus(of id: String) -> SagaStatus? {
        progress.withLock { $0[id] }?.status(owner: owner)
    }

    /// Returns the most recent sagas, newest first.
    ///
    /// - Parameter limit: 1 to 1,000; other values are clamped.
    public func recent(limit: Int) async throws -> [SagaStatus] {
        try await store.recent(limit: limit, known: Set(names), at: clock.now())
    }

    var names: [String] { definitions.withLock { $0.keys.sorted() } }
}

extension SagaCoordinator: MonitoredPart {}
