import ApusSQL

/// Reads and changes one run inside a transaction.
///
/// A run may begin to wait for a signal just as another transaction sends it, and likewise for a child's result. No
/// wake-up is lost, because transactions are serializable: either the run sees the signal, or the sender sees a waiting
/// run.
struct WorkflowRow {
    typealias Event = WorkflowHistory.Event

    enum Transition: Sendable {
        /// The run goes on executing. The event, such as a signal or a child run's result, is added to its history.
        case continues(Event?)
        case released
        /// The run has ended. `droppedSignals` counts the signals that were accepted but never consumed.
        case ended(droppedSignals: Int)
    }

    let id: String
    let connection: any SQLConnection
    let now: Int64
    /// Whether this is a write of the worker that has claimed the run.
    var isHolder: Bool = false

    /// Creates the run. Returns false if one with this ID exists.
    func insert(
        _ workflow: String, input: String, parent: String? = nil, placement: RunPlacement = RunPlacement(),
        host: (any WorkflowHost)?
    ) throws -> Bool {
        let insertion: SQLQuery = try insertion(of: workflow, input: input, parent: parent, placement: placement)
        guard try connection.execute("\(insertion) ON CONFLICT DO NOTHING") == 1 else { return false }
        try host?.didInsert(id, in: connection)
        return true
    }

    /// Returns the `INSERT` of the run. It has nothing but bindings, so those of many transactions become one statement.
    ///
    /// - Parameter holder: the runner that has the first claim of the run.
    func insertion(
        of workflow: String, input: String, parent: String? = nil, placement: RunPlacement,
        claimedBy holder: Runner? = nil
    ) throws -> SQLQuery {
        try WorkflowStore.check(id, as: "the id of a run")
        try WorkflowStore.check(workflow, as: "the name of a workflow")
        let phase: WorkflowStatus.Phase = holder != nil ? .running : placement.dueAt == nil ? .queued : .waiting
        let claims: Int = holder == nil ? 0 : 1
        return """
            INSERT INTO apus_workflows (
                id, name, phase, generation, input, parent, owner, run, token, attempts, is_ready, priority, tenant, trace,
                due_at_ms, created_at_ms)
            VALUES (\(id), \(workflow), \(phase.rawValue), \(1), \(input), \(parent), \(holder?.owner), \(holder?.lease.id),
                \(claims), \(claims), \(phase == .queued ? 1 : 0), \(placement.priority), \(placement.tenant),
                \(placement.trace), \(holder?.lease.expiry ?? placement.dueAt ?? now), \(now))
            """
    }

    func append(_ events: [Event], after position: Int) throws {
        try connection.execute(each: Self.insertions(of: events, into: id, after: position))
    }

    static func insertions(of events: [Event], into id: String, after position: Int) -> [SQLQuery] {
        zip((position + 1)..., events).map { number, event in
            """
            INSERT INTO apus_workflow_events (run, number, kind, name, value, error_code, error)
            VALUES (\(id), \(number), \(event.kind.rawValue), \(event.name), \(event.value),
                \(event.errorCode?.rawValue), \(event.error))
            """
        }
    }

    func park(until due: Int64, awaiting subject: String? = nil) throws -> Transition {
        try release(as: .waiting, until: due, awaiting: subject)
    }

    /// Sets the phase of the run, and when it is next due. A stuck run that is never due is parked for an operator.
    ///
    /// If a worker is executing the run and this is not its own write, it is told to stop. It keeps its claim until it has,
    /// so that it still counts toward the limits.
    func release(
        as phase: WorkflowStatus.Phase, until due: Int64, awaiting subject: String? = nil, error: String? = nil
    )
        throws -> Transition
    {
        let schedule: SQLQuery =
            isHolder
            ? "\(RunTable.release), due_at_ms = \(due)"
            : """
            lost_claims = 0, skipped_by = NULL, skip_reason = NULL, must_stop = CASE WHEN owner IS NULL THEN 0 ELSE 1 END,
            \(Self.schedule(at: "CAST(\(due) AS BIGINT)"))
            """
        try connection.execute(each: [
            """
            UPDATE apus_workflows SET phase = \(phase.rawValue), error = \(error), awaits = \(subject), is_ready = 0,
                is_parked = \(phase == .stuck && due == RunTable.never ? 1 : 0), \(schedule)
            WHERE id = \(id)
            """
        ])
        return .released
    }

    /// Returns the assignments that make a run due at a time, which for a claimed run applies once the claim has ended.
    static func schedule(at due: SQLQuery) -> SQLQuery {
        """
        due_at_ms = CASE WHEN apus_workflows.owner IS NULL THEN \(due) ELSE apus_workflows.due_at_ms END,
        next_due_at_ms = CASE WHEN apus_workflows.owner IS NOT NULL THEN \(due) END
        """
    }

    func end(as phase: WorkflowStatus.Phase, output: String? = nil, error: String? = nil) throws -> Transition {
        let parent: String? = try connection.queryOne(
            "UPDATE apus_workflows SET output = \(output), ended_at_ms = \(now) WHERE id = \(id) RETURNING parent"
        )?.decode("parent", as: String?.self)
        if let parent { try wake(parent, awaiting: "child \(id)") }
        try disownChildren()
        _ = try release(as: phase, until: RunTable.never, error: error)
        return .ended(droppedSignals: try waitingSignals())
    }

    func startOver(input: String) throws -> Transition {
        try connection.execute("DELETE FROM apus_workflow_events WHERE run = \(id)")
        try deleteFailedAttempts()
        try connection.execute(
            "UPDATE apus_workflows SET generation = generation + 1, input = \(input) WHERE id = \(id)")
        try disownChildren()
        return try release(as: .queued, until: now)
    }

    private func waitingSignals() throws -> Int {
        try connection.queryValue(Self.waitingSignals(of: id)) ?? 0
    }

    static func waitingSignals(of id: String) -> SQLQuery {
        "SELECT COUNT(*) FROM apus_workflow_signals WHERE run = \(id) AND taken_at_ms IS NULL"
    }

    func wake(_ run: String, awaiting subject: String) throws {
        try connection.execute(each: [
            """
            UPDATE apus_workflows SET phase = 'queued', awaits = NULL, due_at_ms = \(now)
            WHERE id = \(run) AND awaits IN (\(subject), \(WorkflowWait.anySubject))
            """
        ])
    }

    /// Detaches this run's children so that they can be deleted later. The purge of old runs skips runs with a parent.
    private func disownChildren() throws {
        try connection.execute("UPDATE apus_workflows SET parent = NULL WHERE parent = \(id)")
    }
}
