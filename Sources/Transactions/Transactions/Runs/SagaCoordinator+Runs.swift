import ApusPrimitives
package import ApusSQL

extension SagaCoordinator: RunEngine {
    package var runTypes: [RunType] { [.saga] }

    package var requiredMigrations: [SQLMigration] { [SagaStore.runnerMigration] }

    package func perform(_ request: RunPauseRequest) -> Bool { false }

    package func runs(matching query: RunQuery) async throws -> RunListing {
        let names: [String] = names
        // Collecting all unfinished sagas for each of many pages would take quadratic time.
        let isUnfinished: SQLQuery = query.readsAllPages ? "ended_at_ms IS NULL" : SagaStore.table.isUnfinished()
        let hasStatus: SQLQuery =
            switch query.status {
            case nil: "1 = 1"
            case .running, .waiting, .retrying: "phase = 'running'"
            case .overdue: "overdue_at_ms IS NOT NULL"
            case .parked: "(phase = 'stuck' OR name NOT IN (\(list: names)) OR skipped_by IS NOT NULL)"
            case let status?: "phase = \(status.rawValue)"
            }
        let condition: SQLQuery = query.wantsUnfinished ? "\(isUnfinished) AND \(hasStatus)" : hasStatus
        return try await store.database.read { [self] connection in
            return try query.search(
                "apus_sagas",
                columns: SagaStatus.columns,
                where: condition, kinds: names, in: connection
            ) { row in
                try queue.isCopy(row.decode("id"), in: connection) ? nil : detail(of: row).summary
            }
        }
    }

    package func run(withID id: String, includesValues: Bool) async throws -> RunDetail? {
        try await store.database.read { [self] connection in
            let query: SQLQuery = "SELECT * FROM apus_sagas WHERE id = \(id)"
            guard let row = try connection.queryOne(query.withoutResultLimit), try !queue.isCopy(id, in: connection)
            else { return nil }
            var detail: RunDetail = try detail(of: row)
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
            if includesValues { detail.input = try RunValue("state", of: id, from: "apus_sagas", in: connection) }
            detail.signals = try Self.signals(of: id, includesValues: includesValues, connection)
            return detail
        }
    }

    package func perform(each requests: [RunRequest]) async throws -> [SagaError] {
        let admission = try await AdmittedRequests(requests, maxPayloadBytes: Self.maxSignalBytes, in: queue)
        defer { admission.end() }
        let (done, rejections) = try await store.database.transaction { [self] connection in
            try clock.follow(SagaStore.table.clockTable, in: connection)
            return try admission.commit { try commit($0, in: connection) }
        }
        for (request, name) in done {
            intervened(request.intervention(at: clock.now()), in: request.run.id, of: name)
        }
        return rejections
    }

    /// Applies and records an operator's action. Returns the name of the saga, or nil for a duplicate request.
    private func commit(_ request: RunRequest, in connection: any SQLConnection) throws -> String? {
        let id: String = request.run.id
        let step: String = request.action.step ?? ""
        guard let row = try connection.queryOne(SagaStore.row(of: id)) else {
            throw SagaError(.notFound, "there is no saga \(id)")
        }
        guard var record = try? SagaRecord(row) else {
            throw SagaError(.wrongPhase, "the row of the saga \(id) is damaged")
        }
        let earlier: [(key: String, record: RunIntervention)] = try Self.interventions(in: id, connection)
        guard !earlier.contains(where: { $0.key == request.key }) else { return nil }
        let definition: SagaDefinition? = definitions.withLock { [name = record.name] in $0[name] }
        let intervention: RunIntervention = request.intervention(at: clock.now())
        try request.check(
            detail(of: connection.query("SELECT \(SagaStatus.columns) FROM apus_sagas WHERE id = \(id)")[0])
                .summary.status)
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
        case .retry, .resume, .resolve:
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

    /// Returns the signals that a saga has received. An empty payload only records that a wait has timed out.
    private static func signals(of id: String, includesValues: Bool, _ connection: any SQLConnection) throws
        -> [RunDetail.Signal]
    {
        let rows: [SQLRow] = try connection.query(
            """
            SELECT name, \(RunValue.columns(of: "payload", maxCharacters: RunValue.maxListedCharacters))
            FROM apus_saga_signals
            WHERE saga_id = \(id) AND payload <> '' AND name NOT LIKE \(RunIntervention.keyPrefix + "%")
            ORDER BY name LIMIT \(RunDetail.maxSignals)
            """)
        return try rows.map {
            try RunDetail.Signal(name: $0.decode("name"), payload: includesValues ? RunValue($0) : nil)
        }
    }

    private func detail(of row: SQLRow) throws -> RunDetail {
        // A command that could not build the application knows no saga, and must not take them all for removed ones.
        let known: Set<String> = Set(names)
        let saga = try SagaStatus(row, known: known.isEmpty ? nil : known, at: clock.now())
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
            case .stuck: .parked
            }
        let due: Int64 = try row.decode("due_at_ms")
        let isDue: Bool = status.isUnfinished && status != .parked && saga.owner == nil
        let summary = try RunSummary(
            reference: RunReference(type: .saga, id: saga.id), kind: saga.name, tenant: nil, status: status,
            step: current?.name,
            error: status == .parked ? saga.error : current?.error ?? saga.error,
            startedAt: row.decode("created_at_ms"),
            endedAt: row.decode("ended_at_ms"), nextAt: isDue && due != RunTable.never ? due : nil)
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
