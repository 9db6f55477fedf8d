import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusSQL

/// A saga that this coordinator has claimed, and may therefore execute.
final class ClaimedSaga: Sendable {
    /// The initial state of a saga that this coordinator has just created and claimed. The coordinator runs the saga
    /// from this in-memory state, instead of reading the new row back from the database.
    final class Begun: Sendable {
        let machine: SagaMachine
        let revision: Int
        let fixedState: (any Sendable)?
        let trace: TraceContext?

        init(machine: SagaMachine, revision: Int, fixedState: (any Sendable)?, trace: TraceContext?) {
            self.machine = machine
            self.revision = revision
            self.fixedState = fixedState
            self.trace = trace
        }
    }

    let record: SagaRecord
    let fencingToken: Int64
    let begun: Begun?
    let progress: SagaProgress
    /// The permit that keeps a running saga from being moved to another database; nil if sagas are not partitioned.
    let pass: (any SagaPass)?

    init(record: SagaRecord, fencingToken: Int64, begun: Begun? = nil, pass: (any SagaPass)? = nil) {
        self.pass = pass
        self.record = record
        self.fencingToken = fencingToken
        self.begun = begun
        progress = SagaProgress(fencingToken: fencingToken)
    }

    var attributes: [TelemetryAttribute] { [.init("saga.name", record.name), .init("saga.id", record.id)] }
}

/// A stored saga that a coordinator may claim.
struct DueSaga: Sendable {
    let id: String
    let dueAt: Int64
    let stateBytes: Int
    var pass: (any SagaPass)?
}

/// Stores sagas. The column `due_at_ms` says when a coordinator may next claim a saga. For a claimed saga, that is the
/// claim's expiry; for an ended or stuck one, it is `never`. Queries on that column also test `ended_at_ms IS NULL`, so
/// that they can use the partial index that `compactMigration` creates.
final class SagaStore: Sendable {
    static let never = Int64.max
    static let clockTable = "apus_saga_clock"

    let database: any SQLDatabase
    /// The name of the instance, which stays the same after a restart.
    let owner: String
    /// A unique ID of this coordinator. Unlike `owner`, it changes with each restart.
    let run: String
    /// The clock for due times. `takeOver` and `claim` synchronize it with the time stored in the database.
    let clock: SteadyClock
    let renewer: ClaimRenewer
    let saves: SQLBatch<Save.Call, Result<Bool, any Error>>
    let crashes: CrashLog
    let gating: Locked<Gating> = Locked(Gating())
    private let window: Locked<DueWindow> = Locked(DueWindow())

    static let migrations = [
        SQLMigration(
            "1 sagas", group: "apus.transactions",
            statements: [
                """
                CREATE TABLE apus_sagas (
                    id TEXT NOT NULL PRIMARY KEY, name TEXT NOT NULL, phase TEXT NOT NULL, stuck_phase TEXT,
                    state TEXT NOT NULL, steps TEXT NOT NULL, error TEXT,
                    owner TEXT, run TEXT, token BIGINT NOT NULL, due_at_ms BIGINT NOT NULL,
                    created_at_ms BIGINT NOT NULL, ended_at_ms BIGINT)
                """,
                "CREATE INDEX apus_sagas_due ON apus_sagas (due_at_ms)",
                "CREATE INDEX apus_sagas_owner ON apus_sagas (owner) WHERE owner IS NOT NULL",
                "CREATE INDEX apus_sagas_created ON apus_sagas (created_at_ms)",
                "CREATE INDEX apus_sagas_ended ON apus_sagas (ended_at_ms) WHERE ended_at_ms IS NOT NULL",
                "CREATE INDEX apus_sagas_stuck ON apus_sagas (name) WHERE phase = 'stuck'",
            ]),
        SQLMigration(
            "2 signals and overdue steps", group: "apus.transactions",
            statements: [
                "ALTER TABLE apus_sagas ADD COLUMN overdue_at_ms BIGINT",
                "CREATE INDEX apus_sagas_overdue ON apus_sagas (overdue_at_ms) WHERE overdue_at_ms IS NOT NULL",
                """
                CREATE TABLE apus_saga_signals (
                    saga_id TEXT NOT NULL REFERENCES apus_sagas (id) ON DELETE CASCADE, name TEXT NOT NULL,
                    payload TEXT NOT NULL, PRIMARY KEY (saga_id, name))
                """,
            ]),
        SteadyClock.migration(table: clockTable),
        CrashLog.migration(group: "apus_saga_crashes"),
    ]

    /// Drops the index on `owner`, and limits the index on due times to unfinished sagas. That avoids two index writes
    /// for each saga. In exchange, `takeOver` and `release` must scan all unfinished sagas.
    static let compactMigration = SQLMigration(
        "3 compact progress", group: "apus.transactions",
        statements: [
            "DROP INDEX apus_sagas_due", "DROP INDEX apus_sagas_owner",
            "CREATE INDEX apus_sagas_due ON apus_sagas (due_at_ms) WHERE ended_at_ms IS NULL",
        ])

    init(
        database: any SQLDatabase, owner: String, run: String, clock: SteadyClock, time: TimeSource, claimTTL: Duration
    ) {
        self.database = database
        self.owner = owner
        self.run = run
        self.clock = clock
        crashes = CrashLog(database: database)
        renewer = ClaimRenewer(database: database, table: "apus_sagas", clock: clock, time: time, ttl: claimTTL)
        saves = database.batched { [renewer] calls, connection in
            try renewer.keepingClaims(calls.map(\.save.record.id), where: "run = \(run)", in: connection) {
                try SagaStore.write(calls, in: connection)
            }
        }
    }

    /// Claims up to `limit` due sagas of the types in `names`, oldest first, except those in `active`. It also retries
    /// sagas that are stuck only because another program version could not run them.
    ///
    /// - Parameters:
    ///   - definitions: the sagas that this program defines. A stored saga whose steps or state do not match its
    ///     definition is left for another version.
    ///   - hasBacklog: whether more sagas were due than could be run. If so, a faster search is used, which can
    ///     overlook a saga for up to a second (see `DueWindow`).
    ///   - range: the due times to search. The sagas of other versions count as due since ever.
    ///   - room: reserves execution slots and memory. It gets the sagas found, and returns those to claim.
    /// - Returns: the claimed sagas, and when the next one will be due (nil if none is waiting).
    func claim(
        _ names: [String], limit: Int, excluding active: Set<String>, at now: Int64, until expiry: Int64,
        definitions: [String: SagaDefinition] = [:], hasBacklog: Bool = false,
        among range: ClosedRange<Int64> = Int64.min...Int64.max,
        room: @escaping @Sendable ([DueSaga]) -> [DueSaga] = { $0 }
    ) async throws -> (sagas: [ClaimedSaga], nextDue: Int64?) {
        let times: ClosedRange<Int64> = hasBacklog ? window.withLock { $0.times(at: now) } : DueWindow.all
        return try await database.transaction { [self] connection in
            func dueSagas(_ count: Int) throws -> [DueSaga] {
                let columns: SQLQuery = "id, due_at_ms, octet_length(state) AS bytes"
                // A running saga is due only once its claim has expired, so none is expected among the deferred ones.
                let running: Int = range.upperBound == .max ? active.count : 0
                let isWanted: SQLQuery = "name IN (\(list: names)) AND \(SkipMark.omits(run, in: "run"))"
                let rows: [SQLRow] = try connection.query(
                    """
                    SELECT * FROM (
                        SELECT \(columns) FROM apus_sagas WHERE \(Self.isStuckByVersion) AND \(isWanted)
                        LIMIT \(range.lowerBound == .min ? count : 0)) AS resumed
                    UNION ALL SELECT * FROM (
                        SELECT \(columns) FROM apus_sagas
                        WHERE due_at_ms BETWEEN \(max(times.lowerBound, range.lowerBound)) AND \(min(now, range.upperBound))
                            AND ended_at_ms IS NULL AND \(isWanted)
                        ORDER BY due_at_ms LIMIT \(count + running)) AS oldest
                    """)
                let oldest: Int64? = try rows.map { try $0.decode("due_at_ms", as: Int64.self) }.min()
                window.withLock { $0.record(times, oldestDue: oldest, at: now) }
                return try rows.map {
                    try DueSaga(id: $0.decode("id"), dueAt: $0.decode("due_at_ms"), stateBytes: $0.decode("bytes"))
                }.filter { !active.contains($0.id) }
            }
            let due: [DueSaga] =
                try gate.map { try admit(limit, by: $0, in: connection, due: dueSagas) } ?? dueSagas(limit)
            let chosen: [DueSaga] = room(Array(due.prefix(limit)))
            let claimed = try claim(chosen, for: definitions, at: now, until: expiry, in: connection)
            if due.count > claimed.count {
                try clock.synchronize(in: connection, isNeeded: true)
                // Some due sagas remain unclaimed. Return `now`, so that the caller searches again as soon as it can.
                return (claimed, now)
            }
            let next: Int64? = try connection.queryValue(
                """
                SELECT due_at_ms FROM apus_sagas
                WHERE due_at_ms > \(now) AND due_at_ms <= \(times.upperBound) AND ended_at_ms IS NULL
                    AND name IN (\(list: names))
                ORDER BY due_at_ms LIMIT 1
                """)
            try clock.synchronize(in: connection, isNeeded: next != nil)
            // The query looked only as far as `times.upperBound`. If it found nothing, the caller must search again at
            // that time. An unlimited range (`DueWindow.all`) needs no second search, so return nil for it.
            guard let next else { return (claimed, times == DueWindow.all ? nil : times.upperBound) }
            guard gate?.isMoving == true else { return (claimed, next) }
            return (claimed, max(next, now + Self.movingIntervalMilliseconds))
        }
    }

    private func claim(
        _ due: [DueSaga], for definitions: [String: SagaDefinition],
        at now: Int64, until expiry: Int64, in connection: any SQLConnection
    ) throws -> [ClaimedSaga] {
        let rows = try connection.query(each: due) { Self.row(of: $0.id) }
        var claimed: [ClaimedSaga] = []
        for (saga, found) in zip(due, rows) {
            guard let row = found.first, var record = try decoded(row, in: connection) else { continue }
            let wasStuck: Bool = record.phase == .stuck
            record.resumeIfStuck()
            // During a rollback, `error` names the failure that caused the rollback. That text is lost if the saga
            // becomes stuck and is resumed, so restore the text from the records of the saga's steps.
            record.restoreRollbackCause()
            if let definition = definitions[record.name],
                let obstacle = try Self.obstacle(for: record, of: definition, in: connection)
            {
                try skip(row, because: obstacle, at: now, in: connection)
                continue
            }
            if wasStuck { try Self.forceSave(record, at: now, in: connection) }
            let token: Int64 = try row.decode("token")
            claimed.append(ClaimedSaga(record: record, fencingToken: token + 1, pass: saga.pass))
        }
        try connection.execute(each: claimed.map(\.record.id)) {
            "UPDATE apus_sagas SET owner = \(owner), run = \(run), token = token + 1, due_at_ms = \(expiry) WHERE id = \($0)"
        }
        return claimed
    }

    private func decoded(_ row: SQLRow, in connection: any SQLConnection) throws -> SagaRecord? {
        do {
            return try SagaRecord(row)
        } catch {
            // One damaged row must not keep the others from being claimed.
            let message = "cannot decode the row: \(SagaState.message(of: error))"
            try connection.execute(
                """
                UPDATE apus_sagas SET phase = 'stuck', error = \(message), owner = NULL, run = NULL,
                    due_at_ms = \(Self.never)
                WHERE id = \(row["id"])
                """)
            return nil
        }
    }

    /// Extends the claims on `ids`, the sagas that are executing.
    ///
    /// Do not renew all of this coordinator's claims. If the response to a claim query was lost, the coordinator holds
    /// claims that it does not know about. Those must expire, so that the sagas can be claimed again.
    func renew(_ ids: [String], by end: MonotonicTime) async throws -> ClaimRenewer.Outcome {
        try await renewer.renew(ids, where: "run = \(run)", by: end)
    }

    /// Returns whether any of the sagas was claimed again since this coordinator got its fencing token.
    func isAnyTakenOver(of tokens: [String: Int64]) async throws -> Bool {
        try await database.read { connection in
            try connection.query(each: tokens.sorted { $0.key < $1.key }) {
                "SELECT 1 FROM apus_sagas WHERE id = \($0.key) AND token <> \($0.value)"
            }.contains { !$0.isEmpty }
        }
    }

    /// Releases this coordinator's claims, so that another coordinator can continue the sagas immediately.
    func release(at now: Int64) async throws {
        guard gate == nil else {
            _ = try await releaseAdmitted(where: "run = \(run)", at: now)
            return
        }
        _ = try await database.transaction { [self] connection in
            try connection.execute(
                """
                UPDATE apus_sagas SET owner = NULL, run = NULL, due_at_ms = \(now)
                WHERE owner = \(owner) AND run = \(run) AND due_at_ms < \(Self.never) AND ended_at_ms IS NULL
                """)
        }
    }

    /// Releases all claims of this instance (`owner`), even those from before a restart. Also resumes the stuck sagas
    /// whose name is in `names`, except those parked after repeated crashes. Call it only while this coordinator
    /// executes no saga.
    ///
    /// - Returns: the numbers of released claims and of resumed sagas.
    func takeOver(_ names: [String], at now: Int64) async throws -> (claims: Int, stuck: Int) {
        let retry: SQLQuery = "phase = stuck_phase, stuck_phase = NULL, error = NULL, due_at_ms = \(now)"
        let isStuck: SQLQuery =
            "phase = 'stuck' AND stuck_phase IS NOT NULL AND name IN (\(list: names)) AND \(CrashLog.isNotParked)"
        let taken: (Int, Int)? = try await database.transaction { [self] connection in
            try clock.synchronize(in: connection, isNeeded: false)
            try clock.markAsUsed(in: connection)
            guard gate == nil else { return nil }
            let claims = try connection.execute(
                """
                UPDATE apus_sagas SET owner = NULL, run = NULL, due_at_ms = \(now)
                WHERE owner = \(owner) AND due_at_ms < \(Self.never) AND ended_at_ms IS NULL
                """)
            return (claims, try connection.execute("UPDATE apus_sagas SET \(retry) WHERE \(isStuck)"))
        }
        if let taken { return taken }
        // This point is reached only for a partition of a sharded store. A partition has one coordinator at a time, so
        // all existing claims are left over from a coordinator that is gone.
        return try await (releaseAdmitted(where: "owner IS NOT NULL", at: now), updateAdmitted(retry, where: isStuck))
    }

    /// Deletes up to `limit` sagas that ended before `time`. It deletes nothing during a resharding.
    func purge(endedBefore time: Int64, limit: Int) async throws -> Int {
        let ended: [SQLRow] = try await database.query(
            """
            SELECT id, octet_length(state) AS apus_bytes FROM apus_sagas
            WHERE ended_at_ms < \(time) ORDER BY ended_at_ms LIMIT \(limit)
            """)
        var count: Int = 0
        for run in try ended.splitBySize() {
            count += try await database.transaction { [gate] connection in
                if gate?.isMoving == true { return 0 }
                return try connection.update(
                    each: run.map { "DELETE FROM apus_sagas WHERE id = \($0["id"]) AND ended_at_ms < \(time)" }
                ).count { $0 }
            }
        }
        return count
    }

    /// Selects a saga with its state, which may be from a time when the limits were higher.
    static func row(of id: String) -> SQLQuery {
        let query: SQLQuery = """
            SELECT id, name, phase, stuck_phase, state, steps, error, run, token, due_at_ms, created_at_ms, ended_at_ms
            FROM apus_sagas WHERE id = \(id)
            """
        return query.withoutResultLimit
    }

    static func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
}

extension SagaRecord {
    init(_ row: SQLRow) throws {
        id = try row.decode("id")
        name = try row.decode("name")
        phase = try Self.phase(row.decode("phase"))
        stuckPhase = try row.decode("stuck_phase", as: String?.self).map(Self.phase)
        state = Array(try row.decode("state", as: String.self).utf8)
        steps = try [SagaStepRecord](stored: row.decode("steps"))
        error = try row.decode("error")
        createdAt = try row.decode("created_at_ms")
        endedAt = try row.decode("ended_at_ms")
        isSkipped = SkipMark(try? row.decode("run", as: String?.self)) != nil
    }

    private static func phase(_ text: String) throws -> SagaPhase {
        guard let phase = SagaPhase(rawValue: text) else {
            throw SQLError(.typeMismatch, "a saga's phase is \(text), which this version does not know")
        }
        return phase
    }
}
