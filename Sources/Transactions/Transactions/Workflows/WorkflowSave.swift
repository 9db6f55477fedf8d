import ApusSQL

/// A save that needs nothing but the run's own row and history: the beginning of a step, or the end of a run that has no
/// parent and no children. Those of all runs of a worker are written together, with one statement for each shape.
struct WorkflowSave: Sendable {
    enum Shape: CaseIterable, Sendable {
        case step, endOfWorkflow, endOfJob
    }

    /// Nil if the claim was lost, and nothing was written.
    typealias Outcome = WorkflowRow.Transition?

    private let id: String
    private let shape: Shape
    /// The statements are built by the run's task, to take work off the thread of the transaction.
    private let update: SQLQuery
    private let events: [SQLQuery]

    /// Creates the save of a run that goes on.
    init(_ progress: WorkflowProgress, of run: ClaimedRun) throws {
        id = run.claim.id
        shape = .step
        events = WorkflowRow.insertions(of: progress.events, into: id, after: progress.position)
        update = """
            UPDATE apus_workflows SET phase = 'running', error = NULL, pending = \(try progress.storedPending())
            WHERE \(run.isHeld)
            """
    }

    /// Creates the save of a run that has completed.
    ///
    /// - Parameter progress: nil for a job.
    init(completing run: ClaimedRun, output: String, progress: WorkflowProgress?, at now: Int64) {
        id = run.claim.id
        shape = progress == nil ? .endOfJob : .endOfWorkflow
        events = progress.map { WorkflowRow.insertions(of: $0.events, into: run.claim.id, after: $0.position) } ?? []
        update = """
            UPDATE apus_workflows SET phase = 'completed', output = \(output), error = NULL, pending = NULL,
                ended_at_ms = \(now), due_at_ms = \(RunTable.never), \(RunTable.release)
            WHERE \(run.isHeld)
            """
    }

    static func write(_ saves: [WorkflowSave], in connection: any SQLConnection) throws -> [Outcome] {
        // A rehearsal could not see its own writes, and would be wasted.
        try (connection as? any SQLSavepoints)?.waitForEarlierBodies()
        let order: [Int] = Shape.allCases.flatMap { shape in saves.indices.filter { saves[$0].shape == shape } }
        let ends: [Int] = order.filter { saves[$0].shape == .endOfWorkflow }
        let (areHeld, signals) = try connection.update(
            each: order.map { saves[$0].update }, thenQuery: ends.map { WorkflowRow.waitingSignals(of: saves[$0].id) })
        var outcomes: [Outcome] = saves.map { _ in nil }
        for (index, isHeld) in zip(order, areHeld) where isHeld {
            outcomes[index] = saves[index].shape == .step ? .continues(nil) : .ended(droppedSignals: 0)
        }
        for (index, rows) in zip(ends, signals) where outcomes[index] != nil {
            outcomes[index] = .ended(droppedSignals: try rows.first?.decode(at: 0, as: Int.self) ?? 0)
        }
        try connection.execute(each: zip(saves, outcomes).flatMap { $1 == nil ? [] : $0.events })
        return outcomes
    }
}

extension WorkflowProgress {
    func storedPending() throws -> String? { try pending.map(WorkflowCoding<WorkflowStatus.Pending>().encode) }
}
