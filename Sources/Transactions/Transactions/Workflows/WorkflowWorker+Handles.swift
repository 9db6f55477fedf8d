package import ApusSQL

// These methods serve a `WorkflowHandle`, which works in the transactions of its callers.
extension WorkflowWorker {
    /// Creates a run in the place of one that has ended, if there is one. It gets the next generation, and so its own
    /// idempotency keys and children.
    package func restart(
        _ id: String, as name: String, input: some Codable & Sendable, priority: Int, in connection: any SQLConnection
    ) throws {
        try connection.execute(
            each: [
                "DELETE FROM apus_workflow_events WHERE run = \(id)",
                "DELETE FROM apus_workflow_signals WHERE run = \(id)",
                "UPDATE apus_workflows SET cancel_reason = NULL, progress = NULL, parent = NULL WHERE id = \(id)",
            ])
        try replace(id, with: name, input: input, delay: .zero, priority: priority, in: connection)
    }

    /// Returns whether a run began with `input`, apart from members that this version does not know.
    ///
    /// - Returns: nil if the run is gone, or no longer has its first input.
    package func hasBegun<Input: Codable>(_ id: String, with input: Input, in connection: any SQLConnection) throws
        -> Bool?
    {
        let stored: String? = try connection.queryValue(
            "SELECT input FROM apus_workflows WHERE id = \(id) AND generation = 1")
        guard let stored else { return nil }
        let known: [UInt8]? = try? SagaState.encode(SagaState.decode(Array(stored.utf8)) as Input)
        return try known == SagaState.encode(input)
    }

    /// Cancels a workflow's run as `cancel(_:reason:immediately:)` does, but returns false if there is no such run.
    package func cancelRun(_ id: String, reason: String, immediately: Bool, in connection: any SQLConnection) throws
        -> Bool
    {
        let row: WorkflowRow = row(id, connection)
        guard let status = try row.status(), !status.phase.isFinal else { return false }
        _ = try row.cancel(status, reason: SagaState.message(reason), immediately: immediately)
        afterTransaction { [queue] in queue.checkStops() }
        return true
    }

    package func delivery<Payload>(
        of signal: WorkflowSignal<Payload>, key: String, sender: String?, to id: String,
        in connection: any SQLConnection
    ) throws -> WorkflowSignalDelivery? {
        try WorkflowStore.check(signal.name, as: "the name of a signal")
        try WorkflowStore.check(key, as: "the key of a signal")
        return try row(id, connection).delivery(of: signal.name, key: key, sender: sender)
    }

    package func progress<Value: Decodable>(of id: String, as type: Value.Type, in connection: any SQLConnection) throws
        -> Value?
    {
        guard WorkflowStore.violation(ofName: id) == nil else { return nil }
        let json: String? = try connection.queryValue(
            "SELECT progress FROM apus_workflows WHERE id = \(id) AND progress IS NOT NULL")
        return try json.map { try SagaState.decode(Array($0.utf8)) }
    }
}
