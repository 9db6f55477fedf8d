import ApusPrimitives

/// The times of `every`. Its runs all do the same, so a later one can stand in for an earlier one, and few need to be stored.
struct IntervalRecurrence: Recurrence {
    /// The number of ended runs that are kept for operators, besides the last that has failed.
    static let maxEndedRuns: Int = 10

    private struct Run {
        let id: String
        let phase: WorkflowStatus.Phase
    }

    /// The time at which the latest run was enqueued. Its row decides which instance enqueues the next.
    private let lastStart: StoredTime
    private let length: Int64

    init(row: String, milliseconds: Int64) {
        lastStart = StoredTime(name: row)
        length = milliseconds
    }

    func owedTime(of runs: RecurringRuns, in source: any SQLConnection) throws -> Int64? {
        try stored(runs, in: source).allSatisfy(\.phase.isFinal) ? dueTime(at: runs.now, in: source) : runs.now
    }

    func enqueueDueRun(of runs: RecurringRuns, owed: Int64?, isFirstCheck: Bool, in sql: any SQLConnection) throws
        -> Int64
    {
        let own: Int64 = try dueTime(at: runs.now, in: sql)
        let times: [Int64] = [own, owed ?? own]
        if times.contains(where: { $0 <= runs.now }) { try enqueue(runs, in: sql) }
        // From now on, this partition keeps the rhythm of whichever keys are due first.
        let next: Int64 = times.filter { $0 > runs.now }.reduce(own > runs.now ? own : runs.now + length, min)
        if next != own { try lastStart.write(next - length, in: sql) }
        return next
    }

    private func enqueue(_ runs: RecurringRuns, in sql: any SQLConnection) throws {
        let earlier: [Run] = try stored(runs, in: sql)
        try supersedeRetries(among: earlier, of: runs, in: sql)
        try deleteEnded(among: earlier, in: sql)
        // A run that waits behind a slow one, or while its kind is paused, covers this time too.
        guard !earlier.contains(where: { $0.phase == .queued }) else { return }
        try runs.enqueue(runs.id(at: runs.now, infix: RecurringRuns.intervalInfix), for: runs.now, in: sql)
    }

    private func dueTime(at now: Int64, in sql: any SQLConnection) throws -> Int64 {
        // A start that lies far ahead means that the clock was set back.
        guard let start = try lastStart.read(in: sql), start <= now + length else { return now }
        return start + length
    }

    /// Returns the runs, oldest first.
    private func stored(_ runs: RecurringRuns, in sql: any SQLConnection) throws -> [Run] {
        try sql.query("SELECT id, phase \(runs.rows(infix: RecurringRuns.intervalInfix)) ORDER BY id").compactMap {
            row in
            // A phase that only a later version knows is left alone.
            guard let phase = WorkflowStatus.Phase(rawValue: try row.decode("phase")) else { return nil }
            return Run(id: try row.decode("id"), phase: phase)
        }
    }

    /// Cancels the runs that wait for a retry or an operator, except for the first since the last success.
    ///
    /// That one uses up its attempts and is parked, so that a job that keeps failing raises the alert at any interval.
    private func supersedeRetries(among earlier: [Run], of runs: RecurringRuns, in sql: any SQLConnection) throws {
        let lastSuccess: String = earlier.last { $0.phase == .completed }?.id ?? ""
        let open: [Run] = earlier.filter { !$0.phase.isFinal }
        let kept: String? = open.first { $0.id > lastSuccess }?.id
        for run in open where run.id != kept && (run.phase == .waiting || run.phase == .stuck) {
            try runs.supersede(run.id, in: sql)
        }
    }

    private func deleteEnded(among earlier: [Run], in sql: any SQLConnection) throws {
        let lastFailure: String? = earlier.last { $0.phase == .failed }?.id
        let old: [Run] = earlier.filter(\.phase.isFinal).dropLast(Self.maxEndedRuns)
        for run in old where run.id != lastFailure {
            // A cancelled run keeps its claim until its attempt has stopped.
            guard try sql.execute("DELETE FROM apus_workflows WHERE id = \(run.id) AND owner IS NULL") == 1 else {
                continue
            }
            try sql.execute("DELETE FROM apus_workflow_events WHERE run = \(run.id)")
            try sql.execute("DELETE FROM apus_workflow_signals WHERE run = \(run.id)")
        }
    }
}
