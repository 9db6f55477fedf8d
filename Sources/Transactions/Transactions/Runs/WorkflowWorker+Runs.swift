import ApusPrimitives
package import ApusSQL
import Logging

extension WorkflowWorker: RunEngine {
    static let maxShownEvents: Int = 200

    private static var runColumns: SQLQuery { "\(WorkflowStatus.columns), tenant, due_at_ms" }

    package var runTypes: [RunType] { [.job, .workflow] }

    package var requiredMigrations: [SQLMigration] { [WorkflowStore.runnerMigration, WorkflowRow.reportsMigration] }

    /// Declares the kinds of another worker, for a command that operates their runs without executing them.
    package func register(kindsOf other: WorkflowWorker) {
        let (definitions, jobs) = other.state.withLock { ($0.definitions, $0.jobs) }
        state.withLock { state in
            state.definitions.merge(definitions) { own, _ in own }
            state.jobs.merge(jobs) { own, _ in own }
        }
        for name in other.queue.names { queue.register(name) }
    }

    package func runs(matching query: RunQuery) async throws -> RunListing {
        let names: [String] = queue.names
        let hasStatus: SQLQuery =
            switch query.status {
            case nil: query.isUnfinishedOnly ? "ended_at_ms IS NULL" : "1 = 1"
            case .running: "phase IN ('queued', 'running')"
            case .retrying: "ended_at_ms IS NULL AND phase <> 'stuck' AND pending IS NOT NULL AND awaits IS NULL"
            case .parked: "phase = 'stuck'"
            case .succeeded: "phase = 'completed'"
            case let status?: "phase = \(status.rawValue)"
            }
        let jobs: [String] = state.withLock { $0.jobs.keys.sorted() }
        let hasType: SQLQuery =
            switch query.type {
            case .job: "name IN (\(list: jobs))"
            case .workflow: "name NOT IN (\(list: jobs))"
            case .saga, nil: "1 = 1"
            }
        return try await store.database.read { [self] connection in
            var listing: RunListing = try query.search(
                "apus_workflows", columns: Self.runColumns, where: "\(hasStatus) AND \(hasType)", kinds: names,
                in: connection
            ) { try queue.isCopy($0.decode("id"), in: connection) ? nil : summary(of: $0) }
            listing.pausedKinds = try RunPause.pausedKinds(in: connection)
            return listing
        }
    }

    package func run(withID id: String, includesValues: Bool) async throws -> RunDetail? {
        try await store.database.read { [self] connection in
            let row: WorkflowRow = row(id, connection)
            guard let (status, summary) = try statusAndSummary(of: row), try !queue.isCopy(id, in: connection) else {
                return nil
            }
            let events: [SQLRow] = try connection.query(
                """
                SELECT number, kind, name, error, \(RunValue.columns(of: "value", maxCharacters: RunValue.maxListedCharacters))
                FROM apus_workflow_events WHERE run = \(id) ORDER BY number DESC LIMIT \(Self.maxShownEvents)
                """)
            let count: Int = try events.first?.decode("number", as: Int.self) ?? 0
            var steps: [RunDetail.Step] = try events.reversed().map {
                try Self.step(of: $0, in: row, includesValue: includesValues)
            }
            if let pending = status.pending {
                let isOver: Bool = status.phase.isFinal
                steps.append(
                    RunDetail.Step(
                        name: pending.name, role: pending.kind == .step ? nil : pending.kind.rawValue,
                        status: summary.status, attempts: pending.attempts, dueAt: isOver ? nil : pending.until,
                        error: pending.error, failedAttempts: try row.failedAttempts(event: count + 1)))
            }
            var detail = RunDetail(
                summary: summary, owner: status.owner, parent: status.parent, steps: steps,
                omittedSteps: count - events.count, interventions: try row.interventions(),
                actions: status.possibleActions,
                signals: try Self.signals(in: row, since: status.createdAt, includesValues: includesValues))
            if includesValues {
                detail.input = try RunValue("input", of: id, from: "apus_workflows", in: connection)
                detail.output = try RunValue("output", of: id, from: "apus_workflows", in: connection)
            }
            return detail
        }
    }

    package func perform(each requests: [RunRequest]) async throws -> [SagaError] {
        let admission = try await AdmittedRequests(requests, maxPayloadBytes: settings.maxValueBytes, in: queue)
        defer { admission.end() }
        for request in admission.requests where request.action.kind == .signal {
            do { try await checkPayload(of: request) } catch let error as WorkflowError { throw SagaError(error) }
        }
        let (done, rejections) = try await store.database.transaction { [self] connection in
            try admission.commit { request -> (kind: String, transition: WorkflowRow.Transition?)? in
                let row: WorkflowRow = row(request.run.id, connection)
                guard let status = try status(before: request, in: row) else { return nil }
                let transition: WorkflowRow.Transition?
                do { transition = try commit(request, to: status, in: row) } catch let error as WorkflowError {
                    throw SagaError(error)
                }
                try row.record(request)
                return (status.workflow, transition)
            }
        }
        for (request, result) in done {
            logger.warning(
                "a \(request.run.type.rawValue) was \(request.action.kind.pastTense) by an operator",
                metadata: [
                    "workflow": "\(result.kind)", "workflow_id": "\(request.run.id)", "by": "\(request.by)",
                    "reason": "\(request.reason)",
                ])
            if let transition = result.transition, case .ended = transition {
                ended(request.run.id, of: result.kind, as: .cancelled, in: transition)
            }
        }
        // This also wakes the runner, for the runs that have become due.
        queue.checkStops()
        return rejections
    }

    package func perform(_ request: RunPauseRequest) async throws -> Bool {
        let kind: String = request.kind
        guard WorkflowStore.violation(ofName: kind) == nil else { return false }
        let isKnown: Bool = try await store.database.transaction { [names = queue.names] connection in
            // A kind that this version has removed can still be unpaused. A command that could not build the
            // application knows the kinds only from their runs.
            let anyRun: SQLQuery = "SELECT 1 FROM apus_workflows WHERE name = \(kind) LIMIT 1"
            guard
                try names.contains(kind) || RunPause.pausedKinds(in: connection).contains(kind)
                    || names.isEmpty && !connection.query(anyRun).isEmpty
            else { return false }
            try RunPause.set(request.isPaused, kind: kind, in: connection)
            return true
        }
        guard isKnown else { return false }
        logger.warning(
            "a kind of run was \(request.isPaused ? "paused" : "unpaused") by an operator",
            metadata: ["workflow": "\(kind)", "by": "\(request.by)"])
        wake()
        return true
    }

    /// Validates an operator's request, and returns the run's current status. Returns nil for a duplicate request,
    /// which is detected by the record ("note") that the original request left. Throws if the action is not possible.
    private func status(before request: RunRequest, in row: WorkflowRow) throws -> WorkflowStatus? {
        guard let (status, summary) = try statusAndSummary(of: row) else {
            throw SagaError(.notFound, "there is no run \(row.id)")
        }
        guard try row.note(request.key) == nil else { return nil }
        try request.check(summary.status)
        guard status.allows(request.action) else {
            throw SagaError(
                .wrongPhase,
                "the run \(row.id) cannot be \(request.action.kind.pastTense) now: it is \(summary.status)")
        }
        return status
    }

    /// Applies the operator's action to the run. If the action cancels the run, the result says whether the run has ended.
    /// For other actions, it is nil.
    private func commit(_ request: RunRequest, to status: WorkflowStatus, in row: WorkflowRow) throws
        -> WorkflowRow.Transition?
    {
        switch request.action.kind {
        case .cancel:
            // Only a workflow has code that cleans up. A job that was queued for that would run instead.
            let isWorkflow: Bool = state.withLock { $0.definitions[status.workflow] != nil }
            return try row.cancel(status, reason: request.reason, immediately: !isWorkflow)
        case .signal:
            _ = try row.addSignal(
                request.action.step ?? "", payload: request.payload, key: nil, maxWaiting: settings.maxWaitingSignals)
        case .resume:
            try row.resume(fromStep: request.action.step)
            try Self.makeAttemptDue(of: status, in: row)
        case .retry where status.phase == .failed:
            try row.resume(fromStep: nil)
            try Self.makeAttemptDue(of: status, in: row)
        case .retry, .resolve:
            try Self.makeAttemptDue(of: status, in: row)
            _ = try row.release(as: .queued, until: row.now)
        }
        return nil
    }

    /// Ends the backoff of the run's step. A parked or failed run also gets all attempts of its retry policy again.
    private static func makeAttemptDue(of status: WorkflowStatus, in row: WorkflowRow) throws {
        guard var pending = status.pending, pending.kind == .step else { return }
        pending.until = pending.until.map { _ in row.now }
        if status.phase != .waiting { pending.failures = nil }
        let json: String = try WorkflowCoding<WorkflowStatus.Pending>().encode(pending)
        try row.connection.execute(each: [
            "UPDATE apus_workflows SET pending = \(json) WHERE id = \(row.id) AND pending IS NOT NULL"
        ])
    }

    /// Checks that the workflow's code can decode a signal's payload, by replaying the run with that signal.
    private func checkPayload(of request: RunRequest) async throws {
        let history: WorkflowHistory? = try await store.database.read { [self] connection in
            let row: WorkflowRow = row(request.run.id, connection)
            return try self.status(before: request, in: row).map { _ in try row.history() }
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

    /// Returns the signals that the run has not taken yet.
    private static func signals(in row: WorkflowRow, since start: Int64, includesValues: Bool) throws -> [RunDetail
        .Signal]
    {
        let rows: [SQLRow] = try row.connection.query(
            """
            SELECT name, sent_at_ms, \(RunValue.columns(of: "payload", maxCharacters: RunValue.maxListedCharacters))
            FROM apus_workflow_signals WHERE run = \(row.id) AND taken_at_ms IS NULL
            ORDER BY number LIMIT \(RunDetail.maxSignals)
            """)
        return try rows.map {
            // A signal that a resumed run has got back no longer has its time.
            let sentAt: Int64 = try $0.decode("sent_at_ms")
            return try RunDetail.Signal(
                name: $0.decode("name"), sentAt: sentAt < start ? nil : sentAt,
                payload: includesValues ? RunValue($0) : nil)
        }
    }

    private func statusAndSummary(of row: WorkflowRow) throws -> (WorkflowStatus, RunSummary)? {
        guard WorkflowStore.violation(ofName: row.id) == nil,
            let stored = try row.connection.queryOne(
                "SELECT \(Self.runColumns) FROM apus_workflows WHERE id = \(row.id)")
        else { return nil }
        return try (WorkflowStatus(stored), summary(of: stored))
    }

    private func summary(of row: SQLRow) throws -> RunSummary {
        let run = try WorkflowStatus(row)
        let due: Int64 = try row.decode("due_at_ms")
        let isDue: Bool = !run.phase.isFinal && run.owner == nil && due != RunTable.never
        let type: RunType = state.withLock { $0.jobs[run.workflow] == nil ? .workflow : .job }
        let tenant: String = try row.decode("tenant")
        return RunSummary(
            reference: RunReference(type: type, id: run.id), kind: run.workflow, tenant: tenant.isEmpty ? nil : tenant,
            status: run.runStatus,
            step: run.phase.isFinal ? nil : run.pending?.name, error: run.error ?? run.pending?.error,
            startedAt: run.createdAt, endedAt: run.endedAt, nextAt: isDue ? due : nil)
    }

    private static func step(of event: SQLRow, in row: WorkflowRow, includesValue: Bool) throws -> RunDetail.Step {
        let kind: String = try event.decode("kind")
        var error: String? = try event.decode("error", as: String?.self)
        let value: RunValue? = try RunValue(event)
        if kind == "cancellation" {
            return RunDetail.Step(name: try event.decode("name"), role: kind, status: .cancelled, error: value?.json)
        }
        if kind == "signal" || kind == "result", value == nil, error == nil { error = "the wait timed out" }
        var step = RunDetail.Step(
            name: try event.decode("name"), role: kind == "step" ? nil : kind,
            status: error == nil ? .succeeded : .failed, error: error, value: includesValue ? value : nil)
        if step.role == nil {
            step.failedAttempts = try row.failedAttempts(event: event.decode("number"))
            step.attempts = (step.failedAttempts.last?.last ?? 0) + 1
        }
        return step
    }
}

extension SagaError {
    fileprivate init(_ error: WorkflowError) {
        self.init(error.code == .notFound ? .notFound : .wrongPhase, error.message)
    }
}

extension WorkflowStatus {
    fileprivate var runStatus: RunStatus {
        switch phase {
        case .queued, .running, .waiting: pending?.error != nil ? .retrying : phase == .waiting ? .waiting : .running
        case .stuck: .parked
        case .completed: .succeeded
        case .failed: .failed
        case .cancelled: .cancelled
        }
    }

    /// Retrying a failed run resumes it from the call that failed.
    fileprivate func allows(_ action: RunAction) -> Bool {
        phase == .failed ? action.kind == .resume || action.kind == .retry : possibleActions.contains(action)
    }

    fileprivate var possibleActions: [RunAction] {
        guard !phase.isFinal else { return phase == .failed ? [RunAction(.resume)] : [] }
        var actions: [RunAction] = []
        if owner == nil, phase == .stuck || phase == .waiting && pending?.kind == .step {
            actions.append(.init(.retry))
        }
        if phase == .waiting, let pending {
            actions += pending.signals.map { RunAction(.signal, step: $0) }
        }
        return actions + [RunAction(.cancel)]
    }
}
