import ApusPrimitives

/// Starts the runs of one workflow, sends them signals, and reports their state.
///
/// An ID has 1 to 255 bytes without control characters, and is scoped by the partition key. All methods throw `Problem` 400 for
/// an invalid ID or a value of over 256 KiB as JSON, and the errors of the database.
public struct WorkflowHandle<Input: Codable & Sendable, Output: Sendable>: Sendable {
    /// The definition, with which another workflow of the component starts a child.
    public let workflow: Workflow<Input, Output>
    fileprivate let app: ComponentContext

    /// Creates a run if the transaction commits.
    ///
    /// - Returns: false if the ID has a run, which is left as it is. An ID is forgotten seven days after its run has ended.
    /// - Throws: `Problem` 409 if another `Caller` has started that run.
    @discardableResult
    public func start(id: String, _ input: Input, in sql: any SQLConnection) throws -> Bool {
        defer { app.worker?.wake() }
        return try find(id, in: sql) { worker, id in
            guard try worker.enqueue(workflow, id: id, input: input, in: sql) else {
                try RunCaller.check([id], in: sql)
                return false
            }
            try RunCaller.record(for: id, in: sql)
            return true
        }
    }

    /// Sends a signal if the transaction commits. It is kept until the run waits for it.
    ///
    /// - Returns: false if the run has had a signal with this `key` from the current `Caller`.
    /// - Throws: `Problem` 404 if there is no such run, 409 if it has ended, and 429 if 1,000 signals wait for it.
    @discardableResult
    public func send<Payload>(
        _ signal: WorkflowSignal<Payload>, _ payload: Payload, to id: String, key: String? = nil,
        in sql: any SQLConnection
    ) throws -> Bool {
        defer { app.worker?.wake() }
        return try find(id, in: sql) {
            try $0.send(signal, payload, to: $1, key: key, sender: CallerTag.current, in: sql)
        }
    }

    /// Ends a run without undoing its steps, and returns false if there is no such run or it has ended.
    @discardableResult
    public func cancel(id: String, reason: String, in sql: any SQLConnection) throws -> Bool {
        try find(id, in: sql) { try $0.cancel($1, reason: reason, in: sql) }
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
            // A run may be older than the declaration of the partition key.
            try body(worker, id != keylessID && worker.status(of: keylessID, in: sql) != nil ? keylessID : id)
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
        (Simulation.world as? any PartSimulator)?.declare(workflow.partName)
        return WorkflowHandle(workflow: workflow, app: self)
    }
}
