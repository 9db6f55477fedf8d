import ApusSQL

extension SagaStore {
    /// The row of a new saga.
    struct NewRow: Sendable {
        let id: String
        let name: String
        let state: String
        let steps: String
        let createdAt: Int64
        /// Whether this run has the claim from the beginning.
        let isClaimed: Bool
    }

    /// A change to the row of a claimed saga. The caller builds the statement, so that the database's thread need not.
    struct Save: Sendable {
        let id: String
        let token: Int64
        let update: SQLQuery
        let shape: Shape
        var writes: [SagaWrite] = []
        /// The steps that the row has if an earlier try of this save was committed without a response.
        var stepsIfStored: [SagaStepRecord]?
        var isOutdated: (@Sendable () -> Bool)?
    }

    /// Statements of one shape have the same text, and so become one on PostgreSQL.
    enum Shape: CaseIterable {
        case kept, released, other
    }

    func newRow(_ record: SagaRecord, isClaimed: Bool) throws -> NewRow {
        NewRow(
            id: record.id, name: record.name, state: Self.text(record.state), steps: try text(of: record.steps),
            createdAt: record.createdAt, isClaimed: isClaimed)
    }

    /// On PostgreSQL, a later statement or the commit throws the error for a duplicate ID.
    func insert(_ rows: [NewRow], claimedFor claimTTL: Duration, in connection: any SQLConnection) throws {
        let expiry = clock.now() + claimTTL.wholeMilliseconds
        try connection.execute(each: rows) { insertion(of: $0, due: $0.isClaimed ? expiry : $0.createdAt) }
    }

    func insertion(of row: NewRow, due: Int64) -> SQLQuery {
        """
        INSERT INTO apus_sagas (id, name, phase, state, steps, owner, run, token, due_at_ms, created_at_ms)
        VALUES (\(row.id), \(row.name), 'running', \(row.state), \(row.steps), \(row.isClaimed ? owner : nil),
            \(row.isClaimed ? run : nil), \(row.isClaimed ? 1 : 0), \(due), \(row.createdAt))
        """
    }

    /// Writes `record` if the claim still holds.
    ///
    /// - Parameters:
    ///   - writesState: false if the row has this state already.
    ///   - writes: committed with the record, once.
    ///   - isRepeated: whether an earlier try of this save has failed, and may have been committed.
    /// - Returns: false when another run has claimed the saga since.
    /// - Throws: `SagaWriteError` if the save was rolled back because of `writes`.
    func save(
        _ record: SagaRecord, token: Int64, claim: SagaMachine.Claim, writesState: Bool = true,
        writes: [SagaWrite] = [], isRepeated: Bool = false
    ) async throws -> Bool {
        var save = try makeSave(record, token: token, claim: claim, writesState: writesState)
        save.writes = writes
        if isRepeated, !writes.isEmpty { save.stepsIfStored = record.steps }
        do {
            return try await saves(save)
        } catch let error as SQLError where error.isAboutStatement && !writes.isEmpty {
            throw SagaWriteError(cause: error)
        }
    }

    /// Writes the progress of a saga whose execution is waiting for a step, unless that has saved it meanwhile.
    func save(_ unsaved: SagaProgress.Unsaved) async throws {
        var save = try makeSave(unsaved.record, token: unsaved.fencingToken, claim: .kept, writesState: false)
        save.isOutdated = unsaved.isOutdated
        _ = try await saves(save)
    }

    /// The body of `saves`. A batch has one transaction at a time, so a save that is not outdated here precedes any newer one.
    static func write(_ saves: [Save], of run: String, in connection: any SQLConnection) throws -> [Bool] {
        let claims = try connection.query(each: saves) {
            "SELECT 1 FROM apus_sagas WHERE id = \($0.id) AND token = \($0.token) AND run = \(run)"
        }
        var results = claims.map { !$0.isEmpty }
        var accepted: [Int] = []
        for index in saves.indices {
            if try saves[index].stepsIfStored != nil && isStored(saves[index], in: connection) {
                results[index] = true
            } else if results[index], saves[index].isOutdated?() != true {
                accepted.append(index)
            }
        }
        for shape in Shape.allCases {
            try connection.execute(each: accepted.filter { saves[$0].shape == shape }) { saves[$0].update }
        }
        try SagaWrite.run(accepted.map { saves[$0].writes }, in: connection)
        return results
    }

    private static func isStored(_ save: Save, in connection: any SQLConnection) throws -> Bool {
        let stored: String? = try connection.queryValue(
            "SELECT steps FROM apus_sagas WHERE id = \(save.id) AND token = \(save.token)")
        return try stored.map { try [SagaStepRecord](stored: $0) } == save.stepsIfStored
    }

    /// Sets no more than can have changed, since each column costs its index; `renew` keeps the claim. The usual statements are
    /// literals, which need not be put together and looked up each time.
    private func makeSave(
        _ record: SagaRecord, token: Int64, claim: SagaMachine.Claim, writesState: Bool
    ) throws -> Save {
        let steps = try text(of: record.steps)
        let state = writesState ? Self.text(record.state) : nil
        let isPlain = record.steps.allSatisfy { $0.overdueAt == nil && !$0.awaitsSignal }
        let update: SQLQuery
        let shape: Shape
        switch (claim, isPlain) {
        case (.kept, true):
            shape = .kept
            update = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), state = COALESCE(\(state), state), steps = \(steps),
                    error = \(record.error)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        case (.released(let due), true):
            shape = .released
            update = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = COALESCE(\(state), state), steps = \(steps), error = \(record.error),
                    ended_at_ms = \(record.endedAt), owner = NULL, run = NULL, due_at_ms = \(due)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        case (_, false):
            var release: SQLQuery = ""
            if case .released(let due) = claim {
                release = ", owner = NULL, run = NULL, due_at_ms = \(Self.due(due, of: record))"
            }
            shape = .other
            update = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = COALESCE(\(state), state), steps = \(steps), error = \(record.error),
                    ended_at_ms = \(record.endedAt), overdue_at_ms = \(record.overdueAt)\(release)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        }
        return Save(id: record.id, token: token, update: update, shape: shape)
    }

    /// At once if a signal has come since its step looked: its sender saw a claimed saga, and left it alone.
    private static func due(_ due: Int64, of record: SagaRecord) -> SQLQuery {
        let awaited = record.steps.filter(\.awaitsSignal).map(\.name)
        guard record.phase == .running, !awaited.isEmpty else { return "\(due)" }
        return """
            CASE WHEN EXISTS (SELECT 1 FROM apus_saga_signals WHERE saga_id = \(record.id) AND name IN (\(list: awaited)))
                THEN created_at_ms ELSE \(due) END
            """
    }
}
