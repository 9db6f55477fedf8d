import ApusPrimitives
import ApusSecurity

/// The tables in which a component keeps the partition keys, the callers and the IDs of its jobs and workflows.
public enum BackgroundTables {
    /// Add these to the `migrations` of a component that uses `job` or `workflow`. `every` and `schedule` do not need them.
    public static let migrations: [SQLMigration] =
        WorkflowWorker.migrations + [keys, RunCaller.migration, RunID.workflowMigration]

    /// Only a run with a row here moves between partitions.
    static let keys: SQLMigration = SQLMigration(
        "1 keys", group: "apus.app.workflow-keys",
        statements: [
            """
            CREATE TABLE apus_workflow_keys (
                id TEXT NOT NULL PRIMARY KEY REFERENCES apus_workflows (id) ON DELETE CASCADE, partition_key TEXT NOT NULL)
            """
        ])

    /// Begins the names and the IDs of the runs of schedules, which stay in their partition.
    static let schedulePrefix: String = "apus.schedule."

    /// Lets the runs of a component that has these tables follow their keys.
    static func addingRuns(to base: DatabaseSchema.Partitioning) -> DatabaseSchema.Partitioning {
        var partitioning: DatabaseSchema.Partitioning = base
        partitioning.immovableRows = nil
        partitioning.tables.append(
            PartitionedTables(
                "apus_workflow_keys", id: "id", key: .column("partition_key"),
                children: ["apus_workflows": "id", "apus_workflow_events": "run", "apus_workflow_signals": "run"]))
        partitioning.obstacle = { sql in
            let isKeyless: SQLQuery = "id NOT LIKE '/%' AND id NOT LIKE \(schedulePrefix + "%")"
            let ids: [String] = try sql.strings(
                "SELECT id FROM apus_workflows WHERE ended_at_ms IS NULL AND \(isKeyless) LIMIT 1")
            return try ids.first.map { "the run '\($0)' has no partition key, and must end first" }
                ?? base.obstacle?(sql)
        }
        return partitioning
    }
}

/// Executes each run as work on the partition key in its ID, which has the form of a saga's.
struct KeyedRuns: WorkflowHost {
    /// The IDs of child runs keep only the first 200 bytes of a long ID, and these must include the key.
    private static let maxEscapedKeyBytes: Int = 198

    /// Returns the stored ID of a run, or throws `Problem` 400 for an invalid key.
    static func id(_ keylessID: String, withKey key: String?) throws -> String {
        let stored: String = key.map { KeyedSagaID.make(keylessID, key: $0) } ?? keylessID
        guard KeyedSagaID.key(of: stored) == key, key?.utf8.contains(0) != true,
            stored.utf8.count - keylessID.utf8.count - 2 <= maxEscapedKeyBytes
        else { throw Problem.badRequest("The partition key is invalid, or too long.") }
        return stored
    }

    func execute(_ id: String, _ body: () async -> Void) async {
        await KeyScope.$key.withValue(KeyedSagaID.key(of: id)) { await body() }
    }

    func didInsert(_ id: String, in connection: any SQLConnection) throws {
        guard let key = KeyedSagaID.key(of: id) else { return }
        try connection.execute(each: [
            "INSERT INTO apus_workflow_keys (id, partition_key) VALUES (\(id), \(key)) ON CONFLICT DO NOTHING"
        ])
    }

    func idempotencyKey(for step: String) -> String { IdempotencyKey(step)?.text ?? Secrets.digest(step) }

    var knowsEndOfTransaction: Bool { TransactionEnd.current != nil }

    func afterTransaction(_ action: @escaping @Sendable () -> Void) { TransactionEnd.perform(action) }
}

extension ComponentContext {
    /// The number of jobs and workflows that an instance executes concurrently. No kind may take all of these slots, so a
    /// flood of slow ones does not delay the others.
    private static let maxRuns: Int = 320
    static let maxJobsOfKind: Int = 64
    /// A workflow spends much of its time waiting for the commit before its next step.
    static let maxWorkflowsOfKind: Int = 256

    /// Adds a job or workflow to the component's worker, which the first call creates.
    func register(_ name: String, limits: RunLimits, hasTenant: Bool, _ add: (WorkflowWorker) -> Void) {
        let subject: String = "the job or workflow '\(name)'"
        do {
            guard (1...255).contains(name.utf8.count), !name.contains("/") else {
                throw AppError("its name must have 1 to 255 bytes, and no slash")
            }
            try limits.check(hasTenant: hasTenant)
            if let rate = limits.rate {
                (Simulation.world as? any PartSimulator)?.declare(rate, of: name, in: instance.component)
            }
            let worker: WorkflowWorker = try self.worker ?? startWorker()
            declare(subject) { _ in add(worker) }
        } catch {
            reject(subject, because: error)
        }
    }

    /// The one runner of the component's sagas, workflows and jobs.
    var runner: Runner {
        if let runner = parts.runner { return runner }
        let created = Runner(
            database: database, owner: sagaOwner, settings: environment.workerSettings.timing,
            time: environment.workerTime ?? time, wallClock: { [clock] in clock.milliseconds }, logger: logger)
        declare { $0.runner = created }
        return created
    }

    private func startWorker() throws -> WorkflowWorker {
        var settings: WorkflowWorker.Settings = environment.workerSettings
        settings.maxConcurrent = Self.maxRuns
        settings.maxRunningBytes = SizeLimits.current.runningBytes
        // Any other run then belongs to a worker of the component's own, which has its own retention.
        if component?.hasBackgroundTables == false { settings.purgedRuns = RecurringRuns.isRecurring }
        let created = try WorkflowWorker(on: runner, settings: settings)
        created.use(KeyedRuns())
        partition?.admit(runsOf: created)
        inheritPauses()
        run([created])
        worker = created
        return created
    }

    /// Makes the start fail for a mistake in a declaration.
    func reject(_ subject: String, because error: any Error) {
        declare { $0.error = $0.error ?? AppError("\(subject) of \(instance.component) is invalid: \(error)") }
    }

    /// Calls `body` with the worker and the IDs that a run has with and without the current key, and reports errors as problems.
    func withRun<Value>(
        _ id: String, of name: String, _ body: (WorkflowWorker, _ id: String, _ keylessID: String) throws -> Value
    ) throws -> Value {
        guard let worker, worker.isRegistered(name) else {
            throw AppError("\(instance.component) does not declare the job or workflow '\(name)'")
        }
        let keylessID: String = try KeyedSagaID.plain(id, of: name)
        let stored: String = try KeyedRuns.id(keylessID, withKey: currentKey())
        do {
            return try body(worker, stored, keylessID)
        } catch let error as WorkflowError {
            switch error.code {
            case .notFound: throw Problem.notFound("There is no run with this ID.")
            case .ended: throw Problem.conflict("The run has ended.")
            case .overloaded: throw Problem.tooManyRequests("The run has too many signals that it has not taken yet.")
            default: throw Problem.badRequest("The request cannot be stored: \(error).")
            }
        }
    }
}

extension RunLimits {
    init(maxLocal: Int, maxConcurrent: Int?, maxConcurrentPerTenant: Int?, rate: RunRate?) {
        self.init()
        self.maxLocal = maxLocal
        self.maxConcurrent = maxConcurrent
        self.maxConcurrentPerTenant = maxConcurrentPerTenant
        self.rate = rate
    }

    fileprivate func check(hasTenant: Bool) throws {
        guard maxConcurrent ?? 1 > 0 else { throw AppError("`maxConcurrent` must be positive") }
        guard maxConcurrentPerTenant ?? 1 > 0 else { throw AppError("`maxConcurrentPerTenant` must be positive") }
        guard hasTenant || maxConcurrentPerTenant == nil else {
            throw AppError("`maxConcurrentPerTenant` needs `tenant`")
        }
        guard rate?.isValid != false else {
            throw AppError("its `rate` needs a positive count, and a period from a millisecond to a year")
        }
    }
}
