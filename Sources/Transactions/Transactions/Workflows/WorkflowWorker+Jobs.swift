import ApusPrimitives
package import ApusResilience
package import ApusSQL

extension Workflow where Output == Void {
    /// Returns a workflow of one step. If the step runs out of attempts, the run does not fail but awaits an operator.
    package static func job(
        _ name: String, retry: RetryPolicy, timeout: Duration,
        _ body: @escaping @Sendable (Input, WorkflowStepContext) async throws -> Void
    ) -> Workflow {
        Workflow(name) { input, steps -> Void in
            try await steps.step(name, retry: retry, timeout: timeout, coding: .nothing, parks: true) {
                try await body(input, $0)
            }
        }
    }
}

extension WorkflowWorker {
    /// The SQL condition for workflow runs that are waiting for their delayed start. The `pending` column holds the
    /// step or wait that a run is in, so it is NULL for a run that has not started.
    package static var isDelayed: SQLQuery { "(phase = 'waiting' AND pending IS NULL)" }

    package var gate: (any WorkflowGate)? { state.withLock { $0.admission?.gate } }

    /// Restricts this worker to the runs that `gate` admits. Call it before the worker is used.
    package func use(_ gate: any WorkflowGate) { state.withLock { $0.admission = WorkflowAdmission(gate: gate) } }

    /// Sets how many runs of a workflow may execute at a time, counting all workers of the database; nil removes the
    /// limit. Each worker needs the same setting. Call `use(_:)` first.
    package func limit(_ name: String, to count: Int?) { state.withLock { $0.admission?.limits[name] = count } }

    package func isRegistered(_ name: String) -> Bool { state.withLock { $0.definitions[name] != nil } }

    /// Creates a run that begins after `delay`. If a run with this ID exists, it is restarted, and a worker that is
    /// executing it loses its claim.
    package func replace(
        _ id: String, with name: String, input: some Codable & Sendable, delay: Duration,
        in connection: any SQLConnection
    ) throws {
        let json: String = try checked(WorkflowCoding().encode(input))
        let row: WorkflowRow = row(id, connection)
        if try !row.insert(name, input: json, gate: gate) {
            _ = try row.startOver(input: json)
            try connection.execute(
                "UPDATE apus_workflows SET token = token + 1, pending = NULL, ended_at_ms = NULL WHERE id = \(id)")
        }
        if delay > .zero { _ = try row.park(until: moment(after: delay)) }
        // It is safe to wake the worker before the caller commits the run. On SQLite, the worker's query waits for the
        // commit. On PostgreSQL, the query may miss the run, and a later poll finds the run instead.
        wake()
    }

    /// Cancels a run in the caller's transaction, and returns false if the run has ended or does not exist.
    package func cancel(_ id: String, reason: String, in connection: any SQLConnection) throws -> Bool {
        guard try status(of: id, in: connection)?.phase.isFinal == false else { return false }
        _ = try row(id, connection).end(as: .cancelled, error: SagaState.message(reason))
        return true
    }

    package func status(of id: String, in connection: any SQLConnection) throws -> WorkflowStatus? {
        try row(id, connection).status()
    }

    package func output<Input, Output>(
        of workflow: Workflow<Input, Output>, id: String, in connection: any SQLConnection
    ) throws -> Output? {
        guard try status(of: id, in: connection)?.phase == .completed else { return nil }
        return try row(id, connection).result().map { try workflow.coding.decode($0.get()) }
    }
}
