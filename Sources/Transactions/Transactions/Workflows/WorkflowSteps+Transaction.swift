import ApusObservability
public import ApusResilience
public import ApusSQL

extension WorkflowSteps {
    /// Runs `body` in the transaction that records it as a step, so that its writes take effect exactly once.
    ///
    /// If `body` throws, its writes are rolled back, and it is retried like any other step. It may run several times before
    /// one of them commits, so it must have no effect outside the database. A result that cannot be stored parks the run.
    ///
    /// - Throws: `WorkflowError` if the step fails for good; `WorkflowCancellation`.
    @discardableResult public func transaction<Value: Codable & Sendable>(
        _ name: String, retry: RetryPolicy? = nil, _ body: @escaping @Sendable (any SQLConnection) throws -> Value
    ) async throws -> Value {
        try await transaction(name, retry: retry, coding: WorkflowCoding(), body)
    }

    /// Runs a transaction without a result as a step.
    public func transaction(
        _ name: String, retry: RetryPolicy? = nil, _ body: @escaping @Sendable (any SQLConnection) throws -> Void
    ) async throws {
        try await transaction(name, retry: retry, coding: .nothing, body)
    }

    /// Stores a value that describes how far the run has come, for a request to read. It replaces the previous one.
    ///
    /// It costs a commit, and is not part of the history, so you can add and remove such calls without a guard.
    ///
    /// - Parameter progress: at most `maxValueBytes` as JSON, or the run becomes stuck.
    public func report(_ progress: some Codable & Sendable) async throws {
        try await checkInterruption()
        // A replay passes only reports that were stored before.
        guard !isReplaying, let execution else { return }
        try checkChanges()
        let json: String = try stored(progress, as: "the progress", in: execution)
        try await commit(in: execution) { row in
            try row.connection.execute(each: ["UPDATE apus_workflows SET progress = \(json) WHERE id = \(row.id)"])
            return .continues(nil)
        }
    }

    private func transaction<Value>(
        _ name: String, retry: RetryPolicy?, coding: WorkflowCoding<Value>,
        _ body: @escaping @Sendable (any SQLConnection) throws -> Value
    ) async throws -> Value {
        // It has no key, but counts, so that the keys of later steps stay the same if a step becomes a transaction.
        _ = label(.step, name)
        let event: Event = try await nextEvent(.step, name) { execution in
            let worker: WorkflowWorker = execution.worker
            let attempt: Attempt = try await beginAttempt(of: name, retry: retry, in: execution)
            let change: @Sendable (WorkflowRow) throws -> WorkflowRow.Transition = { row in
                let value: Value = try body(row.connection)
                do {
                    return .continues(Event(kind: .step, name: name, value: try worker.checked(coding.encode(value))))
                } catch {
                    throw SQLError(.misuse, "the result of the step cannot be stored: \(error)")
                }
            }
            let transition: WorkflowRow.Transition
            do {
                transition = try await measured(name, in: execution) { [progress] in
                    try await CrashScope.within(execution.crashes.scope(in: "the step \(name)")) {
                        try await execution.run.writeOnce(progress, change)
                    }
                }
            } catch let error where error is WorkflowStore.ClaimLost || (error as? SQLError)?.code == .outcomeUnknown {
                // Only a replay can tell how the run goes on.
                throw interrupt(.abandoned(error))
            } catch {
                return try await fail(attempt, with: error, in: execution)
            }
            guard let event = try didCommit(transition) else { throw interrupt(.parked) }
            return event
        }
        return try outcome(of: event, by: coding)
    }
}
