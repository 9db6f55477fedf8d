import ApusPrimitives
import ApusRuntime
package import ApusSQL
import Logging
import Metrics

extension WorkflowWorker {
    /// Executes due runs until the task is cancelled or a graceful shutdown begins. A graceful shutdown lets running
    /// steps finish, but begins no new ones.
    ///
    /// Database errors are retried forever, and are not thrown.
    public func run() async throws { await queue.runner.run([self]) }

    /// Claims and starts the due runs, and stops the cancelled ones. Tests can call it instead of running the worker.
    ///
    /// - Parameters:
    ///   - database: the worker's database, or another connection to it.
    ///   - start: gets the ID of each claimed run, and a closure that executes the run. Call the closure in a new task.
    /// - Returns: the next time in Unix milliseconds at which a timer or a rate lets a run start; nil if there is none.
    package func startDue(
        in database: any SQLDatabase, start: (String, @escaping @Sendable () async -> Void) -> Void
    ) async throws -> Int64? {
        try await queue.startDue(for: self, in: database, start: start)
    }

    func attempted(_ step: String, of workflow: String, outcome: String, took: Duration) {
        let labels: [String] = [workflow, step, outcome]
        let known: Timer? = stepTimers.withLock { $0[labels] }
        let timer: Timer =
            known
            ?? Timer(
                label: "apus_workflow_step_duration_seconds",
                dimensions: [("workflow", workflow), ("step", step), ("outcome", outcome)])
        // A program may put IDs into the names of its steps.
        if known == nil { stepTimers.withLock { if $0.count < 4_096 { $0[labels] = timer } } }
        timer.recordNanoseconds(took.nanoseconds)
    }

    /// The gauges that all workers of a process add to.
    enum Gauge: CaseIterable {
        case active, stuck, overdue

        var meter: Meter {
            switch self {
            case .active: Meter(label: "apus_workflow_active")
            case .stuck: Meter(label: "apus_workflow_stuck")
            case .overdue: Meter(label: "apus_workflow_overdue")
            }
        }
    }

    private func set(_ gauge: Gauge, to value: Int) {
        state.withLock { state in
            guard state.gauges[gauge]?.value != value else { return }
            let (meter, earlier): (Meter, Int) = state.gauges[gauge] ?? (gauge.meter, 0)
            meter.add(value - earlier)
            state.gauges[gauge] = (meter, value)
        }
    }

    /// Marks the runs as stuck that every worker has skipped for `stuckRetryInterval`.
    private func markSkipped() async throws {
        let skipped: SQLQuery = """
            SELECT id, name, skip_reason FROM apus_workflows
            WHERE skipped_by IS NOT NULL AND phase = 'queued' AND owner IS NULL
                AND due_at_ms <= \(clock.now() - settings.stuckRetryInterval.milliseconds) LIMIT 1000
            """
        guard try await !store.database.query(skipped).isEmpty else { return }
        for row in try await queue.transaction({ try $0.update($0.connection.query(skipped), set: "phase = 'stuck'") })
        {
            let (id, name, reason): (String, String, String) = try (
                row.decode(at: 0), row.decode(at: 1), row.decode(at: 2)
            )
            logger.error(
                "the run is parked", metadata: ["workflow": "\(name)", "workflow_id": "\(id)", "error": "\(reason)"])
        }
    }
}

extension WorkflowWorker: RunDriver {
    package func work(for claim: RunClaim, row: SQLRow, in connection: any SQLConnection) throws -> RunWork? {
        RunWork { [self] crashes in
            let name: String = claim.run.lane.name
            let (workflow, job, host) = state.withLock { ($0.definitions[name], $0.jobs[name], $0.host) }
            var ending: RunWork.Ending = .abandoned
            func execute() async {
                guard let run = try? ClaimedRun(claim, row: row, worker: self) else { return }
                if let job { ending = await JobExecution(run: run, crashes: crashes, definition: job).attempt() }
                if let workflow { ending = await WorkflowExecution(run: run, crashes: crashes).advance(workflow) }
            }
            if let host { await host.execute(claim.id, execute) } else { await execute() }
            return ending
        }
    }

    package func runnerChanged(isRunning: Bool) {
        guard !isRunning else { return monitor.markStarted() }
        for gauge in Gauge.allCases { set(gauge, to: 0) }
    }

    package func slotsChanged(active: Int) { set(.active, to: active) }

    package func periodicWrites() -> [@Sendable () async -> Void] { [] }

    package func maintain() async throws -> Bool {
        try await markSkipped()
        // The runs of a kind with a limit may just be waiting for their turn.
        let limited: Set<String> = queue.limitedKinds
        let (stuck, overdue): (Int, Int) = try await queue.read { [settings] store in
            let stuck: Int? = try store.connection.queryValue(
                "SELECT COUNT(*) FROM apus_workflows WHERE phase = 'stuck'")
            let waiting: Set<String> = try limited.union(RunPause.pausedKinds(in: store.connection))
            let overdue: Int = try store.countWaiting(since: store.now - settings.claimTTL.milliseconds) {
                !waiting.contains($0)
            }
            return (stuck ?? 0, overdue)
        }
        set(.stuck, to: stuck)
        set(.overdue, to: overdue)
        try await store.purgeSignalKeys(before: clock.now() - settings.retention.milliseconds)
        return stuck == 0 && overdue == 0
    }
}
