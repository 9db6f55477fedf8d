import ApusSQL

extension SagaStore {
    /// The row of a new saga.
    final class NewRow: Sendable {
        let id: String
        let name: String
        let state: String
        let steps: String
        let createdAt: Int64
        /// Whether this run has the claim from the beginning.
        let isClaimed: Bool

        fileprivate init(_ record: SagaRecord, steps: String, isClaimed: Bool) {
            id = record.id
            name = record.name
            state = SagaStore.text(record.state)
            self.steps = steps
            createdAt = record.createdAt
            self.isClaimed = isClaimed
        }
    }

    /// A change to the row of a claimed saga.
    final class Save: Sendable {
        /// One try to write it.
        struct Call: Sendable {
            let save: Save
            /// Whether an earlier try has failed, and may have been committed.
            let isRepeated: Bool
        }

        let record: SagaRecord
        fileprivate let token: Int64
        fileprivate let claim: SagaMachine.Claim
        fileprivate let state: String?
        fileprivate let steps: String
        fileprivate let shape: Shape
        fileprivate let writes: [SagaWrite]
        fileprivate let isOutdated: (@Sendable () -> Bool)?

        /// - Parameters:
        ///   - writesState: false if the row has this state already.
        ///   - writes: committed with the record, once.
        ///   - isOutdated: checked in the transaction; true leaves the row as it is.
        init(
            _ record: SagaRecord, token: Int64, claim: SagaMachine.Claim, writesState: Bool = true,
            writes: [SagaWrite] = [],
            isOutdated: (@Sendable () -> Bool)? = nil, in store: SagaStore
        ) throws {
            self.record = record
            self.token = token
            self.claim = claim
            self.writes = writes
            self.isOutdated = isOutdated
            state = writesState ? SagaStore.text(record.state) : nil
            steps = try store.text(of: record.steps)
            let isPlain = record.steps.allSatisfy { $0.overdueAt == nil && !$0.awaitsSignal }
            shape = !isPlain ? .other : claim == .kept ? .kept : .released
        }
    }

    /// Statements of one shape have the same text, and so become one on PostgreSQL.
    fileprivate enum Shape: CaseIterable {
        case kept, released, other
    }

    func newRow(_ record: SagaRecord, isClaimed: Bool) throws -> NewRow {
        NewRow(record, steps: try text(of: record.steps), isClaimed: isClaimed)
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

    /// Writes `save` if the claim still holds.
    ///
    /// - Returns: false when another run has claimed the saga since.
    /// - Throws: `SagaWriteError` if the save was rolled back because of its writes.
    func write(_ save: Save, isRepeated: Bool = false) async throws -> Bool {
        do {
            return try await saves(Save.Call(save: save, isRepeated: isRepeated))
        } catch {
            guard !save.writes.isEmpty, (error as? SQLError)?.isAboutStatement == true else { throw error }
            throw SagaWriteError(cause: error)
        }
    }

    /// Writes the progress of a saga whose execution is waiting for a step, unless that has saved it meanwhile.
    func save(_ unsaved: SagaProgress.Unsaved) async throws {
        _ = try await write(
            Save(
                unsaved.record, token: unsaved.fencingToken, claim: .kept, writesState: false,
                isOutdated: unsaved.isOutdated,
                in: self))
    }

    /// The body of `saves`. A batch has one transaction at a time, so a save that is not outdated here precedes any newer one.
    static func write(_ calls: [Save.Call], of run: String, in connection: any SQLConnection) throws -> [Bool] {
        let claims = try connection.query(each: calls) {
            "SELECT 1 FROM apus_sagas WHERE id = \($0.save.record.id) AND token = \($0.save.token) AND run = \(run)"
        }
        var results = claims.map { !$0.isEmpty }
        var accepted: [Save] = []
        accepted.reserveCapacity(calls.count)
        for index in calls.indices {
            let save = calls[index].save
            if try calls[index].isRepeated && !save.writes.isEmpty && isStored(save, in: connection) {
                results[index] = true
            } else if results[index], save.isOutdated?() != true {
                accepted.append(save)
            }
        }
        for shape in Shape.allCases {
            try connection.execute(each: accepted.filter { $0.shape == shape }) { update(for: $0) }
        }
        try SagaWrite.run(accepted.map { $0.writes }, in: connection)
        return results
    }

    private static func isStored(_ save: Save, in connection: any SQLConnection) throws -> Bool {
        let stored: String? = try connection.queryValue(
            "SELECT steps FROM apus_sagas WHERE id = \(save.record.id) AND token = \(save.token)")
        return stored == save.steps
    }

    /// Sets no more than can have changed, since each column costs its index; `renew` keeps the claim. The usual statements are
    /// literals, which need not be put together and looked up each time.
    private static func update(for save: Save) -> SQLQuery {
        switch (save.shape, save.claim) {
        case (.other, _):
            var release: SQLQuery = ""
            if case .released(let due) = save.claim {
                release = ", owner = NULL, run = NULL, due_at_ms = \(Self.due(due, of: save.record))"
            }
            return """
                UPDATE apus_sagas SET phase = \(save.record.phase.rawValue), stuck_phase = \(save.record.stuckPhase?.rawValue),
                    state = COALESCE(\(save.state), state), steps = \(save.steps), error = \(save.record.error),
                    ended_at_ms = \(save.record.endedAt), overdue_at_ms = \(save.record.overdueAt)\(release)
                WHERE id = \(save.record.id) AND token = \(save.token)
                """
        case (_, .kept):
            return """
                UPDATE apus_sagas SET phase = \(save.record.phase.rawValue), state = COALESCE(\(save.state), state),
                    steps = \(save.steps), error = \(save.record.error)
                WHERE id = \(save.record.id) AND token = \(save.token)
                """
        case (_, .released(let due)):
            return """
                UPDATE apus_sagas SET phase = \(save.record.phase.rawValue), stuck_phase = \(save.record.stuckPhase?.rawValue),
                    state = COALESCE(\(save.state), state), steps = \(save.steps), error = \(save.record.error),
                    ended_at_ms = \(save.record.endedAt), owner = NULL, run = NULL, due_at_ms = \(due)
                WHERE id = \(save.record.id) AND token = \(save.token)
                """
        }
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
