import ApusSQL
import Foundation

/// A saga that this run of a coordinator has claimed.
struct ClaimedSaga: Sendable {
    let record: SagaRecord
    let fencingToken: Int64
    /// Set when its first step was saved with its row.
    var begun: Begun?

    struct Begun: Sendable {
        let machine: SagaMachine
        let revision: Int
        let fixedState: (any Sendable)?
    }
}

/// The rows of sagas. `due_at_ms` says from when on anybody may claim one: at once, when its next attempt is due, when
/// its claim expires, or never (the largest number) once it has ended or is stuck.
struct SagaStore: Sendable {
    static let never = Int64.max
    static let clockTable = "apus_saga_clock"
    private static let maxListLength = 32

    let database: any SQLDatabase
    /// The instance, the same after a restart.
    let owner: String
    /// This run of it.
    let run: String
    /// Synchronized by `takeOver` and `claim`.
    var clock: SteadyClock?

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
    ]

    static func insert(_ record: SagaRecord, in connection: any SQLConnection) throws {
        try connection.execute(
            """
            INSERT INTO apus_sagas (id, name, phase, state, steps, token, due_at_ms, created_at_ms)
            VALUES (\(record.id), \(record.name), \(record.phase.rawValue), \(Self.text(record.state)),
                \(record.steps.json()), 0, \(record.createdAt), \(record.createdAt))
            """)
    }

    /// Inserts a saga that this run has claimed from the beginning.
    func insert(_ saga: ClaimedSaga, until expiry: Int64, in connection: any SQLConnection) throws {
        let record = saga.record
        try connection.execute(
            """
            INSERT INTO apus_sagas (id, name, phase, state, steps, owner, run, token, due_at_ms, created_at_ms)
            VALUES (\(record.id), \(record.name), \(record.phase.rawValue), \(Self.text(record.state)),
                \(record.steps.json()), \(owner), \(run), \(saga.fencingToken), \(expiry), \(record.createdAt))
            """)
    }

    /// Claims up to `limit` due sagas of these names, apart from those in `excluding`, oldest first.
    ///
    /// - Parameter room: is told how many are due, and says how many of them to claim.
    /// - Returns: them, and when the next one will be due, nil when none is waiting.
    func claim(
        _ names: [String], limit: Int, excluding active: Set<String>, at now: Int64, until expiry: Int64,
        room: @escaping @Sendable (Int) -> Int = { $0 }
    ) async throws -> (sagas: [ClaimedSaga], nextDue: Int64?) {
        try await database.transaction { connection in
            let due = try connection.query(
                """
                SELECT id FROM apus_sagas WHERE due_at_ms <= \(now) AND name IN (\(list: names))
                ORDER BY due_at_ms LIMIT \(limit + active.count)
                """)
            let ids = try due.map { try $0.decode("id", as: String.self) }.filter { !active.contains($0) }
            let count = room(min(ids.count, limit))
            let claimed = try claim(ids.prefix(count), until: expiry, in: connection)
            if ids.count > count {
                try clock?.synchronize(in: connection, isNeeded: true)
                return (claimed, now)
            }
            let next: Int64? = try connection.queryValue(
                """
                SELECT due_at_ms FROM apus_sagas
                WHERE due_at_ms > \(now) AND due_at_ms < \(Self.never) AND name IN (\(list: names))
                ORDER BY due_at_ms LIMIT 1
                """)
            try clock?.synchronize(in: connection, isNeeded: next != nil)
            return (claimed, next)
        }
    }

    private func claim(_ ids: ArraySlice<String>, until expiry: Int64, in connection: any SQLConnection) throws
        -> [ClaimedSaga]
    {
        try Self.lists(of: ids).flatMap { ids in
            let rows = try connection.query(
                """
                UPDATE apus_sagas SET owner = \(owner), run = \(run), token = token + 1, due_at_ms = \(expiry)
                WHERE id IN (\(list: ids)) RETURNING *
                """)
            return try rows.compactMap { try claimed($0, in: connection) }
                .sorted { ids.firstIndex(of: $0.record.id) ?? 0 < ids.firstIndex(of: $1.record.id) ?? 0 }
        }
    }

    /// Each length of a list is a prepared statement of its own.
    private static func lists(of ids: ArraySlice<String>) -> [ArraySlice<String>] {
        stride(from: 0, to: ids.count, by: maxListLength).map { ids.dropFirst($0).prefix(maxListLength) }
    }

    private func claimed(_ row: SQLRow, in connection: any SQLConnection) throws -> ClaimedSaga? {
        do {
            return ClaimedSaga(record: try SagaRecord(row), fencingToken: try row.decode("token"))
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

    /// Writes `record` if the claim still holds.
    ///
    /// - Returns: false when another run has claimed the saga since.
    func save(_ record: SagaRecord, token: Int64, claim: SagaMachine.Claim) async throws -> Bool {
        let (state, steps) = (Self.text(record.state), try record.steps.json())
        let isPlain = record.steps.allSatisfy { $0.overdueAt == nil && !$0.awaitsSignal }
        let query: SQLQuery
        // It sets no more than can have changed, since each column costs its index: `renew` keeps the claim. The usual
        // statements are literals, which need not be put together and looked up each time.
        switch (claim, isPlain) {
        case (.kept, true):
            query = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), state = \(state), steps = \(steps),
                    error = \(record.error)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        case (.released(let due), true):
            query = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = \(state), steps = \(steps), error = \(record.error), ended_at_ms = \(record.endedAt),
                    owner = NULL, run = NULL, due_at_ms = \(due)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        case (_, false):
            var release: SQLQuery = ""
            if case .released(let due) = claim {
                release = ", owner = NULL, run = NULL, due_at_ms = \(Self.due(due, of: record))"
            }
            query = """
                UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                    state = \(state), steps = \(steps), error = \(record.error), ended_at_ms = \(record.endedAt),
                    overdue_at_ms = \(record.overdueAt)\(release)
                WHERE id = \(record.id) AND token = \(token) AND run = \(run)
                """
        }
        return try await database.execute(query) == 1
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

    /// Puts off the expiry of these claims. Others of this run were committed without an answer, and are left to expire.
    func renew(_ ids: [String], until expiry: Int64) async throws {
        try await database.transaction { connection in
            for ids in Self.lists(of: ids[...]) {
                try connection.execute(
                    "UPDATE apus_sagas SET due_at_ms = \(expiry) WHERE run = \(run) AND id IN (\(list: ids))")
            }
        }
    }

    /// Gives up the claims of this run, so that another may go on at once.
    func release(at now: Int64) async throws {
        _ = try await database.transaction { connection in
            try connection.execute(
                """
                UPDATE apus_sagas SET owner = NULL, run = NULL, due_at_ms = \(now)
                WHERE owner = \(owner) AND run = \(run)
                """)
        }
    }

    /// To be called while this run works on nothing: takes away the claims of this owner, of this run and of earlier ones,
    /// which are gone, and gives stuck sagas another chance.
    ///
    /// - Returns: how many claims and how many stuck sagas that were.
    func takeOver(_ names: [String], at now: Int64) async throws -> (claims: Int, stuck: Int) {
        try await database.transaction { connection in
            try clock?.synchronize(in: connection, isNeeded: false)
            let claims = try connection.execute(
                """
                UPDATE apus_sagas SET owner = NULL, run = NULL, due_at_ms = \(now)
                WHERE owner = \(owner)
                """)
            let stuck = try connection.execute(
                """
                UPDATE apus_sagas SET phase = stuck_phase, stuck_phase = NULL, error = NULL, due_at_ms = \(now)
                WHERE phase = 'stuck' AND stuck_phase IS NOT NULL AND name IN (\(list: names))
                """)
            return (claims, stuck)
        }
    }

    /// Deletes up to `limit` sagas that ended before `time`.
    func purge(endedBefore time: Int64, limit: Int) async throws -> Int {
        try await database.transaction { connection in
            try connection.execute(
                """
                DELETE FROM apus_sagas WHERE id IN (
                    SELECT id FROM apus_sagas WHERE ended_at_ms < \(time) ORDER BY ended_at_ms LIMIT \(limit))
                """)
        }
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
        steps = try SagaState.decode(Array(try row.decode("steps", as: String.self).utf8))
        error = try row.decode("error")
        createdAt = try row.decode("created_at_ms")
        endedAt = try row.decode("ended_at_ms")
    }

    private static func phase(_ text: String) throws -> SagaPhase {
        guard let phase = SagaPhase(rawValue: text) else {
            throw SQLError(.typeMismatch, "a saga's phase is \(text), which this version does not know")
        }
        return phase
    }
}
