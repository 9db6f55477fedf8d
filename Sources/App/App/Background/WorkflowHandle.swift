import ApusPrimitives

/// Starts the runs of one workflow, sends them signals, and reports their state.
///
/// An ID has 1 to 255 bytes without control characters, and is scoped by the partition key. All methods throw `Problem` 400 for
/// an invalid ID or a value of over 256 KiB as JSON, and the errors of the database.
public struct WorkflowHandle<Input: Codable & Sendable, Output: Sendable>: Sendable {
    /// The definition, with which another workflow of the component starts a child.
    public let workflow: Workflow<Input, Output>
    let app: ComponentContext

    /// Sends a signal if the transaction commits. It is kept until the run waits for it, and dropped if the run ends first.
    ///
    /// - Parameter key: makes the call idempotent, and lets `delivery` tell whether the run has taken the signal.
    /// - Returns: false if the run has had this signal with this `key` from the current `Caller`.
    /// - Throws: `Problem` 404 if there is no such run, 409 if it has ended, and 429 if 1,000 signals wait for it.
    @discardableResult
    public func send<Payload>(
        _ signal: WorkflowSignal<Payload>, _ payload: Payload, to id: String, key: String? = nil,
        in sql: any SQLConnection
    ) throws -> Bool {
        try find(id, in: sql) { worker, id in
            defer { TransactionEnd.perform { worker.wake() } }
            return try worker.send(signal, payload, to: id, key: key, sender: CallerTag.current, in: sql)
        }
    }

    /// Returns the state of the signal that the current `Caller` has sent with `key`; nil if there is no such signal or run.
    public func delivery<Payload>(of signal: WorkflowSignal<Payload>, key: String, to id: String) async throws
        -> WorkflowSignalDelivery?
    {
        let sender: String = CallerTag.current
        return try await app.database.read { sql in
            try find(id, in: sql) { try $0.delivery(of: signal, key: key, sender: sender, to: $1, in: sql) }
        }
    }

    /// Cancels a run and its children if the transaction commits. Their calls then throw `WorkflowCancellation`, so that
    /// their code can clean up.
    ///
    /// - Parameter immediately: whether to end the run without its code. Its children still clean up.
    /// - Returns: false if there is no such run, or it has ended.
    @discardableResult
    public func cancel(id: String, reason: String, immediately: Bool = false, in sql: any SQLConnection) throws -> Bool
    {
        try find(id, in: sql) { try $0.cancelRun($1, reason: reason, immediately: immediately, in: sql) }
    }

    /// Returns the latest value that a run has passed to `WorkflowSteps.report`; nil if there is none, or no such run.
    ///
    /// - Throws: also what decoding throws.
    public func progress<Value: Decodable & Sendable>(of id: String, as type: Value.Type) async throws -> Value? {
        try await app.database.read { sql in try find(id, in: sql) { try $0.progress(of: $1, as: type, in: sql) } }
    }

    /// Returns nil if there is no such run.
    public func status(of id: String) async throws -> WorkflowStatus? {
        try await app.database.read { sql in try find(id, in: sql) { try $0.status(of: $1, in: sql) } }
    }

    /// Returns the result of a run, or nil unless it has completed. It does not wait.
    public func output(of id: String) async throws -> Output? {
        try await app.database.read { sql in try find(id, in: sql) { try $0.output(of: workflow, id: $1, in: sql) } }
    }

    private func find<Value>(_ id: String, in sql: any SQLConnection, _ body: (WorkflowWorker, String) throws -> Value)
        throws -> Value
    {
        try app.withRun(id, of: workflow.name) { worker, id, keylessID in
            // A run may be older than the declaration of the partition key, unless it was restarted since.
            let isKeyless: Bool =
                try id != keylessID && worker.status(of: keylessID, in: sql) != nil
                && worker.status(of: id, in: sql) == nil
            return try body(worker, isKeyless ? keylessID : id)
        }
    }
}

extension ComponentContext {
    /// Declares a workflow. The component needs `BackgroundTables.migrations`.
    ///
    /// The limits are those of a `JobKind`. They count a run only while it executes, and not while it sleeps or waits, so
    /// `rate` applies to each start and each continuation. One instance executes at most 256 runs of a workflow.
    ///
    /// - Parameter workflow: its name has 1 to 255 bytes without a slash. Its steps run without a `Caller`.
    @discardableResult
    public func workflow<Input, Output>(
        _ workflow: Workflow<Input, Output>, maxConcurrent: Int? = nil, tenant: (@Sendable (Input) -> String)? = nil,
        maxConcurrentPerTenant: Int? = nil, rate: RunRate? = nil
    ) -> WorkflowHandle<Input, Output> {
        let limits = RunLimits(
            maxLocal: Self.maxWorkflowsOfKind, maxConcurrent: maxConcurrent,
            maxConcurrentPerTenant: maxConcurrentPerTenant,
            rate: rate)
        register(workflow.name, limits: limits, hasTenant: tenant != nil) {
            $0.register(workflow, limits: limits, tenant: tenant)
        }
        declare { $0.hasWorkflows = true }
        (Simulation.world as? any PartSimulator)?.declare(workflow.partName)
        return WorkflowHandle(workflow: workflow, app: self)
    }
}
