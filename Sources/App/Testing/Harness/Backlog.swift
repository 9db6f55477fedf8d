import ApusPrimitives
import ApusRuntime
import Foundation

/// The unfinished sagas, workflows, jobs and events of the running components, without those that `FailedRuns` reports.
struct Backlog: Sendable {
    struct Item: Sendable {
        let name: String
        /// The time of the next attempt; nil if it is running or ready to run.
        let due: MonotonicTime?
        /// Whether it waits for a timer or a rate of the application, and not for a retry.
        var isTimer: Bool = false
    }

    /// Reading more runs of a worker for each step of the clock would take quadratic time.
    private static let maxRuns: Int = 20

    /// The `TestClock.version` from before the backlog was read. It is accurate as long as that is unchanged.
    let version: Int
    var items: [Item] = []
    /// The next due time of each worker, which may be that of a delayed job. Those are not among `items`.
    private(set) var workerTimes: [MonotonicTime] = []
    /// The earliest of `workerTimes` at which a run that is held back by its rate may start.
    private(set) var nextStart: MonotonicTime?
    private(set) var hasSagas: Bool = false
    /// For each coordinator, the name of the saga of each running step.
    private(set) var runningSteps: [(coordinator: Activity, sagas: [String])] = []

    /// Adds the sagas of a component, and wakes its coordinators if one is due.
    mutating func addSagas(of process: TestProcess, on clock: TestClock) async throws {
        let rows = try await process.database.query(
            """
            SELECT id, owner, due_at_ms, \(FailedRuns.isParkedSaga) AS is_dead FROM apus_sagas
            WHERE ended_at_ms IS NULL ORDER BY id
            """)
        var running: [String] = []
        let isFull: Bool = rows.count { $0["owner"] != .null } >= process.context.maxConcurrentSagas ?? .max
        // A request may be waiting for a parked saga too.
        hasSagas = hasSagas || !rows.isEmpty
        for row in rows where try !row.decode("is_dead", as: Bool.self) {
            guard let saga = try await SagaInspector(database: process.database).status(of: row.decode("id")) else {
                continue
            }
            let steps = saga.activeSteps
            let details = steps.map { step in "at \(step.name)" + (step.error.map { " (\($0))" } ?? "") }
            let name =
                ([
                    "the saga '\(saga.id)' of \(process.name) is \(saga.phase == .stuck ? "parked" : saga.phase.rawValue)"
                ] + details).joined(separator: " ")
            let due = clock.moment(atUnixMilliseconds: try row.decode("due_at_ms"))
            let isClaimed = try row.decode("owner", as: String?.self) != nil
            let isWaiting = !isClaimed && due > clock.time.now()
            items.append(Item(name: name, due: isWaiting ? due : nil, isTimer: saga.isAsleep))
            // A queued saga waits for a running one, which may need the clock to advance.
            if isWaiting || (!isClaimed && isFull) { continue }
            if !isClaimed { process.wakeCoordinators() }
            let now: Date = clock.wall.date
            running += repeatElement(name, count: max(1, steps.count { $0.retryAt ?? now <= now }))
        }
        runningSteps.append((process.steps, running))
    }

    /// Starts the due jobs and workflows of a component, and adds those that wait for neither their delay nor a signal alone.
    ///
    /// It leaves out the runs of `every`, which never run out, and those of a paused kind.
    mutating func addWorkflows(of process: TestProcess, on clock: TestClock) async throws {
        // Every component has a worker, and its search for due runs would take most of the time of a test without any.
        let open: SQLQuery = "SELECT 1 FROM apus_workflows WHERE ended_at_ms IS NULL OR owner IS NOT NULL LIMIT 1"
        guard let worker = process.context.worker, try await !process.database.query(open).isEmpty else { return }
        let next: Int64? = try await worker.startDue(in: process.database) { id, run in
            clock.spawn("the run '\(id)' of \(process.name)") { try? await process.lifetime.run { await run() } }
        }
        let now: Int64 = clock.wall.milliseconds
        if let next, next > now { workerTimes.append(clock.moment(atUnixMilliseconds: next)) }
        // A claimed row may already be that of a successor, while the attempt of its predecessor still runs.
        let rows: [SQLRow] = try await process.database.query(
            """
            SELECT id, phase, error, pending, owner, due_at_ms FROM apus_workflows
            WHERE ended_at_ms IS NULL AND name IN (\(list: worker.outlines.map(\.name))) AND NOT \(RecurringRuns.isOfInterval)
                AND (owner IS NOT NULL OR NOT \(WorkflowWorker.isDelayed) AND NOT (\(FailedRuns.isParkedWorkflow))
                    AND NOT \(RunPause.isPaused) AND due_at_ms < \(Int64.max))
            ORDER BY owner IS NULL, due_at_ms, id LIMIT \(Self.maxRuns)
            """)
        for row in rows {
            let run: UnfinishedRun = try UnfinishedRun(row)
            var item = Item(name: "the run '\(run.id)' of \(process.name) is \(run.state)", due: nil)
            if let due = run.due, due > now {
                item = Item(name: item.name, due: clock.moment(atUnixMilliseconds: due), isTimer: !run.isRetry)
            } else if run.due != nil, let next {
                // It was not started, so it waits for its rate, or for a running one, which is an item too.
                item.isTimer = true
                nextStart = [nextStart, clock.moment(atUnixMilliseconds: next)].compactMap { $0 }.min()
            }
            items.append(item)
        }
    }
}
