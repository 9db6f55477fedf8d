import ApusPrimitives
import ApusSQL
import Logging

extension WorkflowWorker: RunEngine {
    static let maxShownEvents: Int = 200

    package var runKind: RunKind { .workflow }

    package func runs(matching query: RunQuery) async throws -> RunListing {
        let names: [String] = queue.names
        let condition: SQLQuery =
            switch query.status {
            case nil: query.isUnfinishedOnly ? "ended_at_ms IS NULL" : "1 = 1"
            case .running: "phase IN ('queued', 'running')"
            case .retrying: "ended_at_ms IS NULL AND pending LIKE \(#"%"error"%"#)"
            case .stuck: "phase = 'stuck'"
            case .succeeded: "phase = 'completed'"
            case let status?: "phase = \(status.rawValue)"
            }
        return try await store.database.read { connection in
            try query.search(
                "apus_workflows", columns: WorkflowStatus.columns, where: condition, names: names, in: connection
            ) { try WorkflowStatus($0).summary }
        }
    }

    package func run(withID id: String) async throws -> RunDetail? {
        try await store.database.read { [self] connection in
            let row: WorkflowRow = row(id, connection)
            guard let status = try row.status() else { return nil }
            let events: [SQLRow] = try connection.query(
                """
                SELECT number, kind, name, error, CASE WHEN value IS NULL THEN 0 ELSE 1 END AS has_value
                FROM apus_workflow_events WHERE run = \(id) ORDER BY number DESC LIMIT \(Self.maxShownEvents)
                """)
            let count: Int = try events.first?.decode("number", as: Int.self) ?? 0
            var steps: [RunDetail.Step] = try events.reversed().map { try Self.step(of: $0, in: row) }
            if let pending = status.pending {
                let isOver: Bool = status.phase.isFinal
                steps.append(
                    RunDetail.Step(
                        name: pending.name, role: pending.kind == .step ? nil : pending.kind.rawValue,
                        status: status.summary.status, attempts: pending.attempts, dueAt: isOver ? nil : pending.until,
                        error: pending.error, failedAttempts: try row.failedAttempts(event: count + 1)))
            }
            return RunDetail(
                summary: status.summary, owner: status.owner, parent: status.parent, steps: steps,
                omittedSteps: count - events.count, interventions: try row.interventions(),
                actions: status.possibleActions)
        }
    }

    package func perform(_ request: RunRequest) async throws {
        try request.validate(maxPayloadBytes: settings.maxValueBytes)
        let id: String = request.run.id
        let pass: (any RunPass)? = try await queue.pass(for: id)
        defer { pass?.end() }
        let result: (workflow: String, transition: WorkflowRow.Transition?)?
        do {
            if request.action.kind == .signal { try await checkPayload(of: request) }
            result = try await store.database.transaction { [self] connection in
                let row: WorkflowRow = row(id, connection)
                guard let status = try Self.status(before: request, in: row) else { return nil }
                try row.record(request)
                return (status.workflow, try commit(request, to: status, in: row))
            }
        } catch let error as WorkflowError {
            throw SagaError(error.code == .notFound ? .notFound : .wrongPhase, error.message)
        }
        guard let result else { return }
        logger.warning(
            "a workflow was \(request.action.kind.pastTense) by an operator",
            metadata: [
                "workflow": "\(result.workflow)", "workflow_id": "\(id)", "by": "\(request.by)",
                "reason": "\(request.reason)",
            ])
        if let transition = result.transition { ended(id, of: result.workflow, as: .cancelled, in: transition) }
        wake()
    }

    /// Validates an operator's request, and returns the run's current status. Returns nil for a duplicate request,
    /// which is detected by the record ("note") that the original request left. Throws if the action is not possible.
    private static func status(before request: RunRequest, in row: WorkflowRow) throws -> WorkflowStatus? {
        let status: WorkflowStatus = try row.existingStatus()
        guard try row.note(request.key) == nil else { return nil }
        try request.checkStuck(status.phase == .stuck)
        guard status.possibleActions.contains(request.action) else {
            throw SagaError(
                .wrongPhase,
                "the run \(row.id) cannot be \(request.action.kind.pastTense) now: it is \(status.summary.status)")
        }
        return status
    }

    /// Applies the operator's action to the run. If the action cancels the run, the result describes how the run ended.
    /// For other actions, it is nil.
    private func commit(_ request: RunRequest, to status: WorkflowStatus, in row: WorkflowRow) throws
        -> WorkflowRow.Transition?
    {
        switch request.action.kind {
        case .cancel:
            return try row.end(as: .cancelled, error: request.reason)
        case .signal:
            _ = try row.addSignal(
                request.action.step ?? "", payload: request.payload, key: nil, maxWaiting: settings.maxWaitingSignals)
        case .retry, .resolve:
            if var pending = status.pending, pending.kind == .step, pending.until != nil {
                pending.until = row.now
                let json: String = try WorkflowCoding<WorkflowStatus.Pending>().encode(pending)
                try row.connection.execute("UPDATE apus_workflows SET pending = \(json) WHERE id = \(row.id)")
            }
            _ = try row.release(as: .queued, until: row.now)
        }
        return nil
    }

    /// Checks that the workflow's code can decode a signal's payload, by replaying the run with that signal.
    private func checkPayload(of request: RunRequest) async throws {
        let history: WorkflowHistory? = try await store.database.read { [self] connection in
            let row: WorkflowRow = row(request.run.id, connection)
            return try Self.status(before: request, in: row).map { _ in try row.history() }
        }
        guard let history else { return }
        let status: WorkflowStatus = history.status
        guard let definition = state.withLock({ $0.definitions[status.workflow] }) else {
            throw SagaError(.wrongPhase, "no workflow \(status.workflow) is registered")
        }
        let resumed = WorkflowStatus(
            id: status.id, workflow: status.workflow, phase: .running, generation: status.generation, pending: nil,
            error: nil, parent: status.parent, owner: nil, createdAt: status.createdAt, endedAt: nil)
        let signal = WorkflowHistory.Event(kind: .signal, name: request.action.step ?? "", value: request.payload)
        let replayed = WorkflowHistory(status: resumed, input: history.input, events: history.events + [signal])
        if case .mismatch(let reason) = await definition.play(replayed, in: nil).ending {
            throw SagaError(.invalidArgument, "the payload does not fit the signal: \(SagaState.message(reason))")
        }
    }

    private static func step(of event: SQLRow, in row: WorkflowRow) throws -> RunDetail.Step {
        let kind: String = try event.decode("kind")
        var error: String? = try event.decode("error", as: String?.self)
        if kind == "signal", try event.decode("has_value", as: Int.self) == 0 { error = "the wait timed out" }
        var step = RunDetail.Step(
            name: try event.decode("name"), role: kind == "step" ? nil : kind,
            status: error == nil ? .succeeded : .failed, error: error)
        if step.role == nil {
            step.failedAttempts = try row.failedAttempts(event: event.decode("number"))
            step.attempts = (step.failedAttempts.last?.last ?? 0) + 1
        }
        return step
    }
}

extension WorkflowStatus {
    fileprivate var summary: RunSummary {
        let status: RunStatus =
            switch phase {
            case .queued, .running, .waiting:
                pending?.error != nil ? .retrying : phase == .waiting ? .waiting : .running
            case .stuck: .stuck
            case .completed: .succeeded
            case .failed: .failed
            case .cancelled: .cancelled
            }
        return RunSummary(
            reference: RunReference(kind: .workflow, id: id), name: workflow, status: status,
            step: phase.isFinal ? nil : pending?.name, error: error ?? pending?.error, startedAt: createdAt,
            endedAt: endedAt)
    }

    fileprivate var possibleActions: [RunAction] {
        guard !phase.isFinal else { return [] }
        var actions: [RunAction] = []
        if owner == nil, phase == .stuck || phase == .waiting && pending?.kind == .step {
            actions.append(.init(.retry))
        }
        if phase == .waiting, let pending, pending.kind == .signal {
            actions.append(RunAction(.signal, step: pending.name))
        }
        return actions + [RunAction(.cancel)]
    }
}
