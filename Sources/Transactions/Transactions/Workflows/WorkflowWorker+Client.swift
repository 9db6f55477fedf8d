import ApusChannels
import ApusResilience
public import ApusSQL

// These methods need neither `register` nor `run`, so any process with access to the database can call them.
extension WorkflowWorker {
    /// The maximum number of runs that `recent` and `export` return.
    public static let maxListed = 1_000

    /// Creates a run.
    ///
    /// - Parameter id: 1 to 1,000 bytes.
    /// - Returns: false if a run with this ID exists. That run is left unchanged, so the call is idempotent.
    /// - Throws: `WorkflowError.Code.invalid`, `SQLError`, or what encoding the input throws.
    @discardableResult
    public func start<Input, Output>(_ workflow: Workflow<Input, Output>, id: String, input: Input) async throws -> Bool
    {
        defer { wake() }
        return try await store.database.transaction { try self.enqueue(workflow, id: id, input: input, in: $0) }
    }

    /// Creates a run in the caller's transaction; see `start` for the result and errors. Call `wake` after the commit.
    @discardableResult
    public func enqueue<Input, Output>(
        _ workflow: Workflow<Input, Output>, id: String, input: Input, in connection: any SQLConnection
    ) throws -> Bool {
        try row(id, connection).insert(workflow.name, input: checked(WorkflowCoding().encode(input)), host: host)
    }

    /// Sends a signal to a run. The signal is stored until the run consumes it, and is dropped if the run ends first.
    ///
    /// - Parameter key: makes the call idempotent: of the signals to one run with the same name and key, only the first
    ///   counts. With it, `delivery` tells whether the run has taken the signal.
    /// - Returns: false if this signal was already sent to the run with this `key`.
    /// - Throws: `WorkflowError` (`notFound`, `ended`, `overloaded`, `invalid`), `SQLError`, or what encoding throws.
    @discardableResult
    public func send<Payload>(_ signal: WorkflowSignal<Payload>, _ payload: Payload, to id: String, key: String? = nil)
        async throws -> Bool
    {
        defer { wake() }
        return try await store.database.transaction { try self.send(signal, payload, to: id, key: key, in: $0) }
    }

    /// - Parameter sender: a short name without spaces that separates its keys from those of other senders.
    package func send<Payload>(
        _ signal: WorkflowSignal<Payload>, _ payload: Payload, to id: String, key: String?, sender: String? = nil,
        in connection: any SQLConnection
    ) throws -> Bool {
        try WorkflowStore.check(signal.name, as: "the name of a signal")
        if let key { try WorkflowStore.check(key, as: "the key of a signal") }
        let json: String = try checked(WorkflowCoding().encode(payload))
        return try row(id, connection).addSignal(
            signal.name, payload: json, key: key, sender: sender, maxWaiting: settings.maxWaitingSignals)
    }

    /// Returns the state of the signal that was sent to a run with `key`; nil if there is no such signal or run.
    ///
    /// - Throws: `WorkflowError.Code.invalid`, `SQLError`.
    public func delivery<Payload>(of signal: WorkflowSignal<Payload>, key: String, to id: String) async throws
        -> WorkflowSignalDelivery?
    {
        try await store.database.read { try self.delivery(of: signal, key: key, sender: nil, to: id, in: $0) }
    }

    /// Returns the latest value that a run has passed to `WorkflowSteps.report`; nil if there is none, or no such run.
    ///
    /// - Throws: `SQLError`, or what decoding throws.
    public func progress<Value: Decodable & Sendable>(of id: String, as type: Value.Type) async throws -> Value? {
        try await store.database.read { try self.progress(of: id, as: type, in: $0) }
    }

    /// Cancels a run and its children. Their calls then throw `WorkflowCancellation`, so that their code can clean up, and
    /// a step in progress is interrupted within half a second. A run that reaches its end before that still completes.
    ///
    /// A run ends without its code if it has not begun, if it cannot be replayed, or if it is parked in its clean-up.
    ///
    /// - Parameter immediately: whether to end the run without its code in any case. Its children still clean up.
    /// - Returns: false if the run had already ended.
    /// - Throws: `WorkflowError.Code.notFound`, `SQLError`.
    @discardableResult public func cancel(_ id: String, reason: String, immediately: Bool = false) async throws -> Bool
    {
        defer { queue.checkStops() }
        let result: (workflow: String, transition: WorkflowRow.Transition)? = try await store.database.transaction {
            connection in
            let row = self.row(id, connection)
            let status = try row.existingStatus()
            guard !status.phase.isFinal else { return nil }
            return (
                status.workflow, try row.cancel(status, reason: SagaState.message(reason), immediately: immediately)
            )
        }
        if let result, case .ended = result.transition {
            ended(id, of: result.workflow, as: .cancelled, in: result.transition)
        }
        return result != nil
    }

    /// Continues a failed run from one of its steps. That step and the later ones run again, with the same idempotency keys.
    ///
    /// - Parameter step: the latest step with this name; nil for the call that failed.
    /// - Throws: `WorkflowError`: `notFound`; `invalid` if the run has not failed or has no such step, or if `step` is nil
    ///   and the run did further work after the failure, such as an undo. Also `SQLError`.
    public func resume(_ id: String, fromStep step: String? = nil) async throws {
        defer { wake() }
        try await store.database.transaction { try self.row(id, $0).resume(fromStep: step) }
    }

    /// Waits until a run has ended, or the task is cancelled. It polls, at first often, then at `pollInterval`.
    ///
    /// - Throws: `WorkflowError` (`failed`, `cancelled`, `notFound`; `invalid` for a run of another workflow),
    ///   `SQLError`, or what decoding throws.
    public func result<Input, Output>(of workflow: Workflow<Input, Output>, id: String) async throws -> Output {
        if let name = try await status(of: id)?.workflow, name != workflow.name {
            throw WorkflowError(.invalid, "\(id) is a run of \(name), not of \(workflow.name)")
        }
        var backoff = Backoff(from: .milliseconds(2), to: settings.pollInterval)
        while true {
            if let result = try await store.database.read({ try self.row(id, $0).result() }) {
                return try workflow.coding.decode(result.get())
            }
            try await time.sleep(for: backoff.next())
        }
    }

    /// Returns the status of a run, or nil if the run does not exist or was purged.
    public func status(of id: String) async throws -> WorkflowStatus? {
        try await store.database.read { try self.row(id, $0).status() }
    }

    /// Returns the most recent runs, newest first.
    ///
    /// - Parameters:
    ///   - limit: 1 to `maxListed`; other values are clamped.
    ///   - workflow: only runs of the workflow with this name.
    ///   - phase: only runs in this phase.
    public func recent(limit: Int, workflow: String? = nil, phase: WorkflowStatus.Phase? = nil) async throws
        -> [WorkflowStatus]
    {
        let hasName: SQLQuery = workflow.map { "name = \($0)" } ?? "1 = 1"
        let hasPhase: SQLQuery = phase.map { "phase = \($0.rawValue)" } ?? "1 = 1"
        return try await store.database.query(
            """
            SELECT \(WorkflowStatus.columns) FROM apus_workflows WHERE \(hasName) AND \(hasPhase)
            ORDER BY created_at_ms DESC, id LIMIT \(min(max(limit, 1), Self.maxListed))
            """
        ).map(WorkflowStatus.init)
    }

    /// Returns the history of a run.
    ///
    /// - Throws: `WorkflowError` (`notFound`; `invalid` for a damaged history), `SQLError`.
    public func history(of id: String) async throws -> WorkflowHistory {
        try await store.database.read { try self.row(id, $0).history() }
    }

    func row(_ id: String, _ connection: any SQLConnection) -> WorkflowRow {
        WorkflowRow(id: id, connection: connection, now: clock.now())
    }
}
