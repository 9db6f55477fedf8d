import ApusPrimitives
import ApusSQL

extension SagaCoordinator: RunEngine {
    package var runKind: RunKind { .saga }

    package func runs(matching query: RunQuery) async throws -> RunListing {
        let names: [String] = names
        let isUnfinished: SQLQuery = SagaStore.table.isUnfinished()
        let hasStatus: SQLQuery =
            switch query.status {
            case nil: "1 = 1"
            case .running, .waiting: "phase = 'running'"
            case .retrying: "phase = 'running' AND steps LIKE \(#"%"error"%"#)"
            case .overdue: "overdue_at_ms IS NOT NULL"
            case .stuck: "(phase = 'stuck' OR name NOT IN (\(list: names)) OR skipped_by IS NOT NULL)"
            case let status?: "phase = \(status.rawValue)"
            }
        let condition: SQLQuery = query.wantsUnfinished ? "\(isUnfinished) AND \(hasStatus)" : hasStatus
        return try await store.database.read { [self] connection in
            return try query.search(
                "apus_sagas",
                columns: SagaStatus.columns,
                where: condition, names: names, in: connection
            ) { row in
                try isCopy(row, connection) ? nil : detail(of: row, known: Set(names)).summary
            }
        }
    }

    package func run(withID id: String) async throws -> RunDetail? {
        try await store.database.read { [self] connection in
            let query: SQLQuery = "SELECT * FROM apus_sagas WHERE id = \(id)"
            guard let row = try connection.queryOne(query.withoutResultLimit), try !isCopy(row, connection)
            else { return nil }
            var detail: RunDetail = try detail(of: row, known: Set(names))
            let recorded: [RunIntervention] = try Self.interventions(in: id, connection).map(\.record)
            // An intervention is an operator's action, such as a retry. `recorded` has the actions from the console and
            // the command line. `detail` already has the actions from the Swift API, which are stored in the saga's
            // steps. Merge both lists, without duplicates.
            let others: [RunIntervention] = detail.interventions.filter { other in
                !recorded.contains { $0.at == other.at && $0.by == other.by }
            }
            detail.interventions = (recorded + others).sorted { $0.at < $1.at }
            if let record = try? SagaRecord(row) {
                detail.actions = record.possibleActions(plans: definitions.withLock { $0[record.name]?.plans } ?? [:])
            }
            return detail
        }
    }

    package func perform(_ request: RunRequest) async throws {
        try request.validate(maxPayloadBytes: Self.maxSignalBytes)
        let id: String = request.run.id
        let pass: (any RunPass)? = try await queue.pass(for: id)
        defer { pass?.end() }
        let name: String? = try await store.database.transaction { [self] in try commit(request, in: $0) }
        guard let name else { return }
        intervened(request.intervention(at: clock.now()), in: id, of: name)
    }

    /// Applies and records an operator's action. Returns the name of the saga, or nil for a duplicate request.
    private func commit(_ request: RunRequest, in connection: any SQLConnection) throws -> String? {
        let id: String = request.run.id
        let step: String = request.action.step ?? ""
        var record: SagaRecord = try SagaStore.record(id, in: connection)
        let earlier: [(key: String, record: RunIntervention)] = try Self.interventions(in: id, connection)
        guard !earlier.contains(where: { $0.key == request.key }) else { return nil }
        try clock.follow(SagaStore.table.clockTable, in: connection)
        let definition: SagaDefinition? = definitions.withLock { [name = record.name] in $0[name] }
        let intervention: RunIntervention = request.intervention(at: clock.now())
        try request.checkStuck(
            connection.query("SELECT \(SagaStatus.columns) FROM apus_sagas WHERE id = \(id)").allSatisfy {
                try SagaStatus($0, known: Set(names), at: intervention.at).phase == .stuck
            })
        try record.apply(intervention, plans: definition?.plans ?? [:])
        switch request.action.kind {
        case .signal:
            guard let definition else { throw SagaError(.wrongPhase, "no saga \(record.name) is registered") }
            let payload: [UInt8] = Array(request.payload.utf8)
            do {
                try definition.actions[step]?.checkSignal?(payload)
            } catch {
                throw SagaError(
                    .invalidArgument, "the payload does not fit the signal: \(SagaState.message(of: error))")
            }
            guard try SagaStore.insert(signal: step, payload, for: id, at: intervention.at, in: connection) else {
                throw SagaError(.wrongPhase, "the saga \(id) has already received the signal \(step)")
            }
        case .cancel:
            if let obstacle = definition?.obstacle(for: record) { throw record.needsOtherVersion(obstacle) }
            if definition == nil {
                // This coordinator does not have the saga's code, and cannot undo any step. If a step needed undoing,
                // `record.apply` above would have thrown. So nothing is left to do, and the saga ends now.
                record.phase = .compensated
                record.endedAt = clock.wall()
            }
            // If the saga has an `owner`, that coordinator may be running a step right now. Delay the compensation until
            // its claim would expire, so that the step has ended first.
            let claim: SQLRow? = try connection.queryOne(
                "SELECT due_at_ms, \(RunLease.expiry(in: SagaStore.table)) FROM apus_sagas WHERE id = \(id) AND owner IS NOT NULL"
            )
            let expiry: Int64? = try claim.map { try max($0.decode(at: 0, as: Int64.self), $0.decode(at: 1)) }
            try SagaStore.forceSave(record, at: expiry ?? intervention.at, in: connection)
        case .retry, .resolve:
            try SagaStore.forceSave(record, at: intervention.at, in: connection)
            if request.action.kind == .resolve { try resolved(step, of: id, in: connection) }
        }
        for (key, _) in earlier.dropLast(RunIntervention.maxKept - 1) {
            try connection.execute("DELETE FROM apus_saga_signals WHERE saga_id = \(id) AND name = \(key)")
        }
        let json: String = SagaStore.text(try SagaState.encode(intervention))
        try connection.execute(
            "INSERT INTO apus_saga_signals (saga_id, name, payload) VALUES (\(id), \(request.key), \(json))")
        return record.name
    }

    /// Returns the operator actions that `perform` has recorded for the saga `id`, oldest first.
    private static func interventions(in id: String, _ connection: any SQLConnection) throws
        -> [(key: String, record: RunIntervention)]
    {
        let rows: [SQLRow] = try connection.query(
            """
            SELECT name, payload FROM apus_saga_signals
            WHERE saga_id = \(id) AND name LIKE \(RunIntervention.keyPrefix + "%") ORDER BY name
            """)
        let all: [(key: String, record: RunIntervention)] = try rows.map {
            try ($0.decode("name"), WorkflowCoding<RunIntervention>().decode($0.decode("payload")))
        }
        return all.sorted { $0.record.at < $1.record.at }
    }

    /// Returns whether to hide `row` from operators, because a resharding can put a saga in two databases at once. The
    /// row is hidden if `gate.enter` returns nil: the saga belongs to another partition, or is moving to one.
    private func isCopy(_ row: SQLRow, _ connection: any SQLConnection) throws -> Bool {
        guard let admission = queue.admission, admission.gate.isMoving else { return false }
        return try admission.passes(for: [row.decode("id")], in: connection).isEmpty
    }

    private func detail(of row: SQLRow, known: Set<String>) throws -> RunDetail {
        let saga = try SagaStatus(row, known: known, at: clock.now())
        let records: [SagaStepRecord] = (try? [SagaStepRecord](stored: row.decode("steps"))) ?? []
        let steps: [RunDetail.Step] = records.map(RunDetail.Step.init)
        let urgency: [RunStatus] = [.overdue, .compensating, .retrying, .running, .waiting]
        let current: RunDetail.Step? = urgency.compactMap { status in steps.first { $0.status == status } }.first
        let status: RunStatus =
            switch saga.phase {
            case .running: current?.status ?? .running
            case .compensating: current?.status == .overdue ? .overdue : .compensating
            case .succeeded: .succeeded
            case .compensated: .compensated
            case .stuck: .stuck
            }
        let summary = try RunSummary(
            reference: RunReference(kind: .saga, id: saga.id), name: saga.name, status: status, step: current?.name,
            error: status == .stuck ? saga.error : current?.error ?? saga.error, startedAt: row.decode("created_at_ms"),
            endedAt: row.decode("ended_at_ms"))
        let interventions: [RunIntervention] = records.compactMap { step in
            step.intervention.map {
                RunIntervention(
                    action: RunAction($0.kind == .retried ? .retry : .resolve, step: step.name), by: $0.by,
                    reason: $0.reason, at: $0.at)
            }
        }
        return RunDetail(
            summary: summary, owner: saga.owner, cause: saga.error, steps: steps, interventions: interventions,
            actions: [])
    }
}
