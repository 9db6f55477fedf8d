import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusResilience
package import ApusRuntime
public import ApusSQL
public import Logging
import Metrics
public import ServiceLifecycle

/// Starts workflows and, while it runs as a `Service`, executes those that are registered.
///
/// Several workers, in one or more processes, can share a database. A worker claims a run before executing it, and the
/// claim is exclusive. Each claim has a higher fencing token than the last, and a write needs the current token.
public final class WorkflowWorker: Service {
    public struct Settings: Sendable {
        /// The maximum number of runs that are executed concurrently; at least 1. Waiting runs do not count.
        public var maxConcurrent = 64
        /// How long a claim lasts without renewal; then another worker takes the run over.
        public var claimTTL: Duration = .seconds(10)
        /// How often to query the database for runs that other processes have started, signalled or ended.
        public var pollInterval: Duration = .seconds(1)
        /// The time that a graceful shutdown gives running steps to finish.
        public var shutdownTimeout: Duration = .seconds(10)
        /// The interval at which a stuck run is retried.
        ///
        /// It is also the grace period for a run whose history does not match this worker's code. Other workers get
        /// this long to take the run over. After that, it is marked as stuck, and waits for a worker with other code.
        public var stuckRetryInterval: Duration = .seconds(60)
        /// The retention period of ended runs. A run keeps the idempotency keys of its signals; one that has started over
        /// keeps each for 90 days longer than this.
        public var retention: Duration = .seconds(7 * 86_400)
        /// The maximum number of events in a run's history. A run whose history has reached this limit or
        /// `maxHistoryBytes` becomes stuck at its next `WorkflowSteps` call.
        public var maxHistoryEvents = 10_000
        public var maxHistoryBytes = 16 << 20
        /// The total size of the histories above 256 KiB that are replayed concurrently, in bytes. Further such runs
        /// wait, and a history that is larger than this is replayed without other large ones.
        public var maxRunningBytes: Int = 16 << 20
        /// The maximum size of the JSON of an input, a result or a signal.
        public var maxValueBytes = 256 << 10
        /// The maximum number of unconsumed signals of one run.
        public var maxWaitingSignals = 1_000
        /// The SQL condition for the runs to which `retention` applies.
        package var purgedRuns: SQLQuery = "1 = 1"

        public init() {}

        package var timing: Runner.Settings {
            Runner.Settings(claimTTL: claimTTL, pollInterval: pollInterval, shutdownTimeout: shutdownTimeout)
        }

        fileprivate func check() throws {
            let positive: KeyValuePairs = [
                "maxConcurrent": maxConcurrent > 0, "claimTTL": claimTTL > .zero, "pollInterval": pollInterval > .zero,
                "stuckRetryInterval": stuckRetryInterval > .zero, "maxHistoryEvents": maxHistoryEvents > 0,
                "maxHistoryBytes": maxHistoryBytes > 0, "maxValueBytes": maxValueBytes > 0,
                "maxWaitingSignals": maxWaitingSignals > 0, "maxRunningBytes": maxRunningBytes > 0,
            ]
            if let bad = positive.first(where: { !$0.value }) {
                throw WorkflowError(.invalid, "\(bad.key): must be positive")
            }
            for (name, value) in [("shutdownTimeout", shutdownTimeout), ("retention", retention)] where value < .zero {
                throw WorkflowError(.invalid, "\(name): must not be negative")
            }
        }
    }

    struct State {
        var definitions: [String: WorkflowDefinition] = [:]
        var jobs: [String: JobDefinition] = [:]
        /// For each kind that has tenants, the function that gets an input and returns its tenant.
        var tenants: [String: @Sendable (any Sendable) -> String] = [:]
        var host: (any WorkflowHost)?
        /// This worker's share of the gauges of active, stuck and overdue runs.
        var gauges: [Gauge: (meter: Meter, value: Int)] = [:]
    }

    /// The migrations that create the workflow tables. Pass them to `SQLDatabase.migrate` before running a worker.
    public static let migrations: [SQLMigration] = WorkflowStore.migrations + [WorkflowRow.reportsMigration]

    package let monitor: PartMonitor
    let settings: Settings
    let time: TimeSource
    let clock: SteadyClock
    let logger: Logger
    let store: WorkflowStore
    package let queue: RunQueue
    let state = Locked(State())
    /// Has a permit for each byte of `Settings.maxRunningBytes`.
    let historyMemory: Semaphore
    /// The counters of ended runs, by workflow and phase. Looking one up by its labels would cost more than the job.
    private let endCounters: Locked<[String: [WorkflowStatus.Phase: Counter]]> = Locked([:])
    /// The timers of attempts, by their labels, for the same reason.
    let stepTimers: Locked<[[String]: Timer]> = Locked([:])

    /// - Parameters:
    ///   - owner: the name of this instance, such as "order-1". Keep it across restarts, so that the restarted worker
    ///     immediately takes over its earlier claims.
    ///   - wallClock: milliseconds since 1970. The clocks of all workers of a database must agree to within a fraction
    ///     of `claimTTL`.
    /// - Throws: `WorkflowError.Code.invalid` for a setting of 0 or less; `shutdownTimeout` and `retention` may be 0.
    public convenience init(
        database: any SQLDatabase, owner: String, settings: Settings = Settings(), time: TimeSource = .continuous,
        wallClock: @escaping @Sendable () -> Int64 = SagaCoordinator.systemMilliseconds,
        logger: Logger = Logger(label: "apus.workflow")
    ) throws {
        try self.init(
            on: Runner(
                database: database, owner: owner, settings: settings.timing, time: time, wallClock: wallClock,
                logger: logger),
            settings: settings)
    }

    /// Creates a worker on a runner that may have other drivers. The runner's own timing replaces that of `settings`.
    package init(on runner: Runner, settings: Settings) throws {
        try settings.check()
        self.settings = settings
        time = runner.time
        clock = runner.clock
        logger = runner.logger
        historyMemory = Semaphore(permits: settings.maxRunningBytes)
        store = WorkflowStore(database: runner.database)
        queue = RunQueue(
            WorkflowStore.table, of: runner,
            settings: RunQueue.Settings(
                capacity: settings.maxConcurrent, retention: settings.retention, purgeBatch: SQLQuery.purgeBatchRows,
                purgedRuns: settings.purgedRuns, watchesCancellations: true))
        monitor = WorkerEvidence(runner: runner, table: WorkflowStore.table)
            .monitor(named: "WorkflowWorker", migrations: Self.migrations)
    }

    /// Lets this worker execute `workflow`. Call it before `run`, once for each workflow, including child workflows.
    public func register<Input, Output>(_ workflow: Workflow<Input, Output>) { register(workflow, limits: RunLimits()) }

    /// - Parameter tenant: returns the tenant of a run from its input.
    package func register<Input, Output>(
        _ workflow: Workflow<Input, Output>, limits: RunLimits, tenant: (@Sendable (Input) -> String)? = nil
    ) {
        monitor.requireRun()
        queue.register(workflow.name, limits: limits)
        state.withLock { state in
            precondition(state.definitions[workflow.name] == nil, "the workflow \(workflow.name) is already registered")
            state.definitions[workflow.name] = workflow.definition
            state.tenants[workflow.name] = tenant.map(Self.erasing)
        }
    }

    /// Checks for due runs now instead of at the next poll.
    public func wake() { queue.wake() }

    var isStopping: Bool { queue.mustLeave }

    /// Returns the time on `clock`, in milliseconds, at `duration` from now. It rounds up so that no timer fires early.
    func moment(after duration: Duration) -> Int64 {
        let (milliseconds, rest) = max(duration.nanoseconds, 0).quotientAndRemainder(dividingBy: 1_000_000)
        return clock.now() + milliseconds + rest.signum()
    }

    func checked(_ json: String) throws -> String {
        guard json.utf8.count <= settings.maxValueBytes else {
            throw WorkflowError(
                .invalid,
                "the value has \(json.utf8.count) bytes as JSON, and maxValueBytes is \(settings.maxValueBytes)")
        }
        return json
    }

    func ended(_ id: String, of workflow: String, as phase: WorkflowStatus.Phase, in transition: WorkflowRow.Transition)
    {
        let known: Counter? = endCounters.withLock { $0[workflow]?[phase] }
        let counter: Counter =
            known
            ?? Counter(label: "apus_workflow_total", dimensions: [("workflow", workflow), ("outcome", phase.rawValue)])
        if known == nil { endCounters.withLock { $0[workflow, default: [:]][phase] = counter } }
        counter.increment()
        guard case .ended(let count) = transition, count > 0 else { return }
        Counter(label: "apus_workflow_dropped_signals_total", dimensions: [("workflow", workflow)]).increment(by: count)
        logger.warning(
            "the workflow ended without consuming all its signals",
            metadata: ["workflow": "\(workflow)", "workflow_id": "\(id)", "signals": "\(count)"])
    }
}

extension WorkflowWorker: MonitoredPart {}
