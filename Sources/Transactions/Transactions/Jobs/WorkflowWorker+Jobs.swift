import ApusPrimitives
package import ApusResilience
import ApusRuntime
package import ApusSQL

extension WorkflowWorker {
    /// The SQL condition for workflow runs that are waiting for their delayed start. The `pending` column holds the
    /// step or wait that a run is in, so it is NULL for a run that has not started.
    package static var isDelayed: SQLQuery { "(phase = 'waiting' AND pending IS NULL)" }

    package var host: (any WorkflowHost)? { state.withLock { $0.host } }

    /// Call it before the worker is used.
    package func use(_ host: any WorkflowHost) { state.withLock { $0.host = host } }

    package func isRegistered(_ name: String) -> Bool {
        state.withLock { $0.definitions[name] != nil || $0.jobs[name] != nil }
    }

    /// Lets this worker execute a kind of job.
    ///
    /// - Parameter tenant: returns the tenant of a job from its payload.
    package func register<Payload: Codable & Sendable>(
        job name: String, retry: RetryPolicy, timeout: Duration, limits: RunLimits,
        tenant: (@Sendable (Payload) -> String)? = nil,
        _ handler: @escaping @Sendable (Payload, WorkflowStepContext) async throws -> Void
    ) {
        monitor.requireRun()
        var limits: RunLimits = limits
        // A job also loses its claim whenever work of another component traps, which that may do three times.
        limits.maxLostClaims = min(max(retry.maxAttempts, 5), limits.maxLostClaims)
        queue.register(name, limits: limits)
        let definition = JobDefinition(name: name, inputType: Payload.self, retry: retry, timeout: timeout) { json in
            let payload: Payload = try WorkflowCoding().decode(json)
            return { try await handler(payload, $0) }
        }
        state.withLock { state in
            state.jobs[name] = definition
            state.tenants[name] = tenant.map(Self.erasing)
        }
    }

    /// Creates a run with an ID that no other has. That costs the transaction no round trip.
    package func add(
        _ id: String, as name: String, input: some Codable & Sendable, delay: Duration, priority: Int,
        in connection: any SQLConnection
    ) throws {
        try insertRun(id, as: name, input: input, delay: delay, priority: priority, in: connection) {
            try connection.execute($0)
        }
    }

    /// Creates a job that begins after `delay`, in the place of any job with this ID.
    ///
    /// An attempt that is running finishes, and keeps its claim until then. The new job takes the place of its retries.
    package func replace(
        _ id: String, with name: String, input: some Codable & Sendable, delay: Duration, priority: Int = 0,
        in connection: any SQLConnection
    ) throws {
        try row(id, connection).deleteFailedAttempts()
        // Only a new row is inserted as claimed. An existing one is ready instead, and so takes neither the phase nor the
        // due time of a claim.
        let isClaimed: SQLQuery = "excluded.owner IS NOT NULL"
        let due: SQLQuery = "CASE WHEN \(isClaimed) THEN excluded.created_at_ms ELSE excluded.due_at_ms END"
        try insertRun(id, as: name, input: input, delay: delay, priority: priority, in: connection) { insertion in
            try connection.execute(each: [
                """
                \(insertion) ON CONFLICT (id) DO UPDATE SET generation = apus_workflows.generation + 1,
                    phase = CASE WHEN \(isClaimed) THEN 'queued' ELSE excluded.phase END,
                    name = excluded.name, input = excluded.input, priority = excluded.priority,
                    tenant = excluded.tenant, trace = excluded.trace, output = NULL, error = NULL, pending = NULL,
                    cancel_reason = NULL, ended_at_ms = NULL, attempts = 0, lost_claims = 0, is_parked = 0, skipped_by = NULL, skip_reason = NULL,
                    is_ready = CASE WHEN apus_workflows.owner IS NULL AND excluded.phase <> 'waiting' THEN 1 ELSE 0 END,
                    \(WorkflowRow.schedule(at: due))
                """
            ])
        }
    }

    private func insertRun(
        _ id: String, as name: String, input: some Codable & Sendable, delay: Duration, priority: Int,
        in connection: any SQLConnection, execute: (SQLQuery) throws -> Void
    ) throws {
        let json: String = try checked(WorkflowCoding().encode(input))
        let placement: RunPlacement = try placement(of: name, input: input, priority: priority, delay: delay)
        let row: WorkflowRow = row(id, connection)
        let holder: Runner? = announce(id, of: name, at: placement, createdAt: row.now)
        try execute(row.insertion(of: name, input: json, placement: placement, claimedBy: holder))
        try host?.didInsert(id, in: connection)
    }

    /// Returns whether a job with this ID has not ended. The job whose attempt asks does not count, so that it can enqueue
    /// its successor.
    package func hasUnfinishedJob(_ id: String, in connection: any SQLConnection) throws -> Bool {
        guard let status = try status(of: id, in: connection), !status.phase.isFinal else { return false }
        return RunningJob.current != RunningJob(id: id, generation: status.generation)
    }

    /// Cancels a run in the caller's transaction, and returns false if the run has ended or does not exist.
    package func cancel(_ id: String, reason: String, in connection: any SQLConnection) throws -> Bool {
        guard let status = try status(of: id, in: connection), !status.phase.isFinal else { return false }
        _ = try row(id, connection).end(as: .cancelled, error: SagaState.message(reason))
        afterTransaction { [queue] in queue.checkStops() }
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
