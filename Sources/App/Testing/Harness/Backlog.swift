import ApusPrimitives
import ApusRuntime
import Foundation

/// The unfinished sagas, workflows, jobs and events of the running components.
struct Backlog: Sendable {
    struct Item: Sendable {
        let name: String
        /// The time of the next attempt; nil if it is running or ready to run.
        let due: MonotonicTime?
        /// Whether it waits for a timer of the application, and not for a retry.
        var isTimer: Bool = false
    }

    /// Reading more runs of a worker for each step of the clock would take quadratic time.
    private static let maxRuns: Int = 20

    /// The `TestClock.version` from before the backlog was read. It is accurate as long as that is unchanged.
    let version: Int
    var items: [Item] = []
    /// The next due time of each worker, which may be that of a delayed job. Those are not among `items`.
    private(set) var workerTimes: [MonotonicTime] = []
    private(set) var hasSagas: Bool = false
    /// For each coordinator, the name of the saga of each running step.
    private(set) var runningSteps: [(coordinator: Activity, sagas: [String])] = []

    /// Adds the sagas of a component, and wakes its coordinators if one is due.
    mutating func addSagas(of process: TestProcess, on clock: TestClock) async throws {
        let rows = try await process.database.query(
            "SELECT id, owner, skip_reason, due_at_ms FROM apus_sagas WHERE ended_at_ms IS NULL ORDER BY id")
        var running: [String] = []
        for row in rows {
            guard let saga = try await SagaInspector(database: process.database).status(of: row.decode("id")) else {
                continue
            }
            if let reason = try row.decode("skip_reason", as: String?.self) {
                // A test has no other version that could run it.
                let name: String = "the saga '\(saga.id)' of \(process.name) is parked (\(reason))"
                hasSagas = true
                items.append(Item(name: name, due: clock.moment(atUnixMilliseconds: .max)))
                continue
            }
            let steps = saga.steps.filter { $0.phase == .running || $0.phase == .compensating }
            let details = steps.map { step in "at \(step.name)" + (step.error.map { " (\($0))" } ?? "") }
            let name =
                ([
                    "the saga '\(saga.id)' of \(process.name) is \(saga.phase == .stuck ? "parked" : saga.phase.rawValue)"
                ] + details).joined(separator: " ")
            let due = clock.moment(atUnixMilliseconds: try row.decode("due_at_ms"))
            let isClaimed = try row.decode("owner", as: String?.self) != nil
            let isWaiting = !isClaimed && due > clock.time.now()
            hasSagas = true
            let isTimer: Bool = steps.allSatisfy { $0.role == .timer || $0.role == .signal }
            items.append(Item(name: name, due: isWaiting ? due : nil, isTimer: isTimer))
            if isWaiting { continue }
            if !isClaimed { process.wakeCoordinators() }
            let now: Date = clock.wall.date
            running += repeatElement(name, count: max(1, steps.count { $0.retryAt ?? now <= now }))
        }
        runningSteps.append((process.steps, running))
    }

    /// Starts the due jobs and workflows of a component, and adds those that wait for neither their delay nor a signal alone.
    ///
    /// It leaves out the runs of `every`, which never run out, and the stuck runs, which `FailedRuns` reports.
    mutating func addWorkflows(of process: TestProcess, on clock: TestClock) async throws {
        guard let worker = process.context.worker else { return }
        let next: Int64? = try await worker.startDue(in: process.database) { id, run in
            clock.spawn("the run '\(id)' of \(process.name)") { try? await process.lifetime.run { await run() } }
        }
        let now: Int64 = clock.wall.milliseconds
        if let next, next > now { workerTimes.append(clock.moment(atUnixMilliseconds: next)) }
        let rows: [SQLRow] = try await process.database.query(
            """
            SELECT id, phase, error, pending, skip_reason, due_at_ms FROM apus_workflows
            WHERE ended_at_ms IS NULL AND name IN (\(list: worker.outlines.map(\.name))) AND NOT \(WorkflowWorker.isDelayed)
                AND NOT \(RecurringRuns.isOfInterval) AND phase <> 'stuck'
                AND (phase <> 'waiting' OR due_at_ms < \(Int64.max)) ORDER BY due_at_ms, id LIMIT \(Self.maxRuns)
            """)
        for row in rows {
            let pending: WorkflowStatus.Pending? = try row.decode("pending", as: String?.self).flatMap {
                try? JSONDecoder().decode(WorkflowStatus.Pending.self, from: Data($0.utf8))
            }
            // A test has no other version that could continue a run with a mark.
            let isSkipped: Bool = try row.decode("skip_reason", as: String?.self) != nil
            let (id, phase): (String, String) = try (row.decode("id"), isSkipped ? "stuck" : row.decode("phase"))
            let error: String = try (row.decode("error", as: String?.self) ?? pending?.error).map { " (\($0))" } ?? ""
            let due: Int64 = try phase == "stuck" ? .max : row.decode("due_at_ms", as: Int64.self)
            items.append(
                Item(
                    name: "the run '\(id)' of \(process.name) is \(phase == "stuck" ? "parked" : phase)\(error)",
                    due: phase != "running" && due > now ? clock.moment(atUnixMilliseconds: due) : nil,
                    isTimer: phase == "waiting" && pending?.kind != .step))
        }
    }
}
