import ApusPrimitives
import ApusSQL

extension SagaStore {
    final class NewRow: Sendable {
        let id: String
        let name: String
        let state: String
        let steps: String
        let createdAt: Int64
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

    final class Save: Sendable {
        struct Call: Sendable {
            let save: Save
            /// Whether this is a retry of `save`. The earlier attempt reported a failure, but may have been committed.
            let isRepeated: Bool
        }

        let record: SagaRecord
        fileprivate let token: Int64
        /// The UPDATE statement. It is built in advance by the saga's task, to take work off the busy database thread.
        fileprivate let update: SQLQuery
        fileprivate let steps: String
        fileprivate let shape: Shape
        fileprivate let writes: [SagaWrite]
        fileprivate let isOutdated: (@Sendable () -> Bool)?
        fileprivate var timer: SQLBodyTimer? { writes.first { $0.body.timer != nil }?.body.timer }

        /// - Parameters:
        ///   - writesState: false omits the `state` column from the update, because the row already has this state.
        ///   - writes: the step's `SagaContext.atCommit` writes, which are committed exactly once, with the record.
        ///   - isOutdated: called in the transaction. If it returns true, a newer save exists and nothing is written.
        init(
            _ record: SagaRecord, token: Int64, claim: SagaMachine.Claim, writesState: Bool = true,
            writes: [SagaWrite] = [],
            isOutdated: (@Sendable () -> Bool)? = nil, in store: SagaStore
        ) throws {
            self.record = record
            self.token = token
            self.writes = writes
            self.isOutdated = isOutdated
            steps = try record.steps.storedText()
            let isPlain = record.steps.allSatisfy { $0.overdueAt == nil && !$0.awaitsSignal }
            shape = !isPlain ? .other : claim == .kept ? .kept : .released
            update = store.update(
                record, token: token, claim: claim, shape: shape,
                state: writesState ? SagaStore.text(record.state) : nil, steps: steps)
        }
    }

    /// The variants of the UPDATE statement that saves a saga. Saves are sorted by variant, so that PostgreSQL can
    /// batch them.
    ///
    /// - `kept`: the coordinator goes on running the saga.
    /// - `released`: the coordinator gives the saga up.
    /// - `other`: the rare saves that need extra SQL, because a step is overdue or awaits a signal.
    fileprivate enum Shape: CaseIterable {
        case kept, released, other
    }

    func newRow(_ record: SagaRecord, isClaimed: Bool) throws -> NewRow {
        NewRow(record, steps: try record.steps.storedText(), isClaimed: isClaimed)
    }

    /// Inserts new sagas. PostgreSQL pipelines the inserts, so a duplicate ID may be reported only by a later statement
    /// or by the commit.
    func insert(_ rows: [NewRow], in connection: any SQLConnection) throws {
        try connection.execute(each: rows, insertion)
    }

    func insertion(of row: NewRow) -> SQLQuery {
        """
        INSERT INTO apus_sagas (id, name, phase, state, steps, owner, run, token, is_ready, due_at_ms, created_at_ms)
        VALUES (\(row.id), \(row.name), 'running', \(row.state), \(row.steps), \(row.isClaimed ? runner.owner : nil),
            \(row.isClaimed ? runner.lease.id : nil), \(row.isClaimed ? 1 : 0), \(row.isClaimed ? 0 : 1),
            \(row.isClaimed ? runner.lease.expiry : row.createdAt), \(row.createdAt))
        """
    }

    /// Writes a saga's progress, provided that this coordinator still holds its claim (lease) on the saga.
    ///
    /// - Returns: false if the claim was lost. Nothing is written in that case.
    /// - Throws: `SagaWriteError` if the save was rolled back because the step's `atCommit` writes failed.
    func write(_ save: Save, isRepeated: Bool = false) async throws -> Bool {
        let call = Save.Call(save: save, isRepeated: isRepeated)
        do {
            // Every save goes through the batching queue first, so that newer saves cannot overtake older ones. If the
            // queue reports that this save cannot be batched, run the save in a transaction of its own.
            do {
                return try await saves(call, timer: save.timer).get()
            } catch let error as SQLError where error.code == .needsOwnTransaction {
                return try await database.transaction { try Self.writeTogether([call], in: $0, shared: nil)[0] }
            }
        } catch {
            guard !save.writes.isEmpty, (error as? SQLError)?.isAboutStatement == true else { throw error }
            throw SagaWriteError(cause: error)
        }
    }

    /// Saves progress that a saga has so far kept only in memory. Does nothing if a newer save has already begun.
    func save(_ unsaved: SagaProgress.Unsaved) async throws {
        _ = try await write(
            Save(
                unsaved.record, token: unsaved.fencingToken, claim: .kept, writesState: false,
                isOutdated: unsaved.isOutdated,
                in: self))
    }

    /// Writes one batch of saves. The result is false for a save whose saga is no longer claimed by this coordinator.
    ///
    /// A save that a newer one has superseded is skipped, and counts as successful. Batches run one at a time, so an
    /// old save can never overwrite newer progress.
    static func write(_ calls: [Save.Call], in connection: any SQLConnection) throws -> [Result<Bool, any Error>] {
        let fallible: [Bool] = calls.map { $0.save.timer != nil }
        let shared = connection as? any SQLSavepoints
        var results: [Result<Bool, any Error>] = calls.map { _ in .success(false) }
        func write(_ indices: [Int]) throws {
            let stored: [Bool] = try writeTogether(indices.map { calls[$0] }, in: connection, shared: shared)
            for (index, isStored) in zip(indices, stored) { results[index] = .success(isStored) }
        }
        guard calls.count > 1, fallible.contains(true), let savepoints = shared else {
            try write(Array(calls.indices))
            return results
        }
        // The `fallible` saves run application code, which may throw. First try all saves together. If that fails,
        // retry each fallible save in its own savepoint, so that an error affects only that save. Failing the whole
        // batch would cost many commits, because the caller would keep halving the batch to find the bad save.
        if try savepoints.inSavepoint({ try write(Array(calls.indices)) }) == nil { return results }
        try write(calls.indices.filter { !fallible[$0] })
        for index in calls.indices where fallible[index] {
            if let error = try savepoints.inSavepoint({ try write([index]) }) { results[index] = .failure(error) }
        }
        return results
    }

    private static func writeTogether(
        _ calls: [Save.Call], in connection: any SQLConnection, shared: (any SQLSavepoints)?
    ) throws -> [Bool] {
        var results = try calls.map { call in
            try call.save.isOutdated?() == true
                || call.isRepeated && !call.save.writes.isEmpty && isStored(call.save, in: connection)
        }
        let needed = calls.indices.filter { !results[$0] }
        for shape in Shape.allCases {
            let indices = needed.filter { calls[$0].save.shape == shape }
            let areClaimed = try connection.update(each: indices.map { calls[$0].save.update })
            for (index, isClaimed) in zip(indices, areClaimed) { results[index] = isClaimed }
        }
        let writes: [[SagaWrite]] = needed.compactMap { results[$0] ? calls[$0].save.writes : nil }
        try SagaWrite.run(writes, in: connection, shared: shared)
        return results
    }

    private static func isStored(_ save: Save, in connection: any SQLConnection) throws -> Bool {
        let stored: String? = try connection.queryValue(
            """
            SELECT steps FROM apus_sagas
            WHERE id = \(save.record.id) AND token = \(save.token) AND phase = \(save.record.phase.rawValue)
            """)
        return stored == save.steps
    }

    /// Returns the UPDATE for a save. It sets only the columns that can have changed, to avoid needless index writes.
    private func update(
        _ record: SagaRecord, token: Int64, claim: SagaMachine.Claim, shape: Shape, state: String?, steps: String
    ) -> SQLQuery {
        let run: String = runner.lease.id
        switch (shape, claim) {
        case (.other, _):
            var release: SQLQuery = ""
            if case .released(let due) = claim {
                release = """
                    , \(RunTable.release), is_parked = \(record.isParked ? 1 : 0), due_at_ms = \(Self.due(due, of: record))
                    """
            }
            return """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = COALESCE(\(state), state), steps = \(steps), error = \(record.error),
                    ended_at_ms = \(record.endedAt), overdue_at_ms = \(record.overdueAt)\(release)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        // The common cases have their own complete statements, so that no SQL has to be concatenated for them.
        case (_, .kept):
            return """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), state = COALESCE(\(state), state),
                    steps = \(steps), error = \(record.error)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        case (_, .released(let due)):
            return """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = COALESCE(\(state), state), steps = \(steps), error = \(record.error),
                    ended_at_ms = \(record.endedAt), owner = NULL, run = NULL, lost_claims = 0, skipped_by = NULL,
                    skip_reason = NULL, is_parked = \(record.isParked ? 1 : 0), due_at_ms = \(due)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        }
    }

    /// Returns the SQL expression for when a saga should next run after its claim is released. This is normally `due`.
    /// However, an awaited signal may have arrived while the saga was claimed, and such a signal does not wake the
    /// saga. In that case the expression yields `created_at_ms`, a time in the past, so that the saga is due
    /// immediately.
    private static func due(_ due: Int64, of record: SagaRecord) -> SQLQuery {
        let awaited = record.steps.filter(\.awaitsSignal).map(\.name)
        guard record.phase == .running, !awaited.isEmpty else { return "\(due)" }
        return """
            CASE WHEN EXISTS (SELECT 1 FROM apus_saga_signals WHERE saga_id = \(record.id) AND name IN (\(list: awaited)))
                THEN created_at_ms ELSE \(due) END
            """
    }
}
