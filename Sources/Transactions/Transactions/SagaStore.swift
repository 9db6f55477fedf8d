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

    init(record: SagaRecord, fencingToken: Int64, begun: Begun? = nil) {
        self.record = record
        self.fencingToken = fencingToken
        self.begun = begun
        progress = SagaProgress(fencingToken: fencingToken)
    }

    var attributes: [TelemetryAttribute] { [.init("saga.name", record.name), .init("saga.id", record.id)] }
}

/// Stores sagas. The runner claims them, by the columns that `RunTable` describes.
final class SagaStore: Sendable {
    static let table = RunTable(
        name: "apus_sagas", noun: "saga", clockTable: "apus_saga_clock", state: "state", claimedColumns: recordColumns,
        onRestart: "phase = COALESCE(stuck_phase, phase), stuck_phase = NULL, error = NULL",
        storedBytes: "octet_length(state)")

    private static let recordColumns: SQLQuery =
        "id, name, phase, stuck_phase, state, steps, error, skip_reason, is_parked, created_at_ms, ended_at_ms"

    let runner: Runner
    let saves: SQLBatch<Save.Call, Result<Bool, any Error>>

    var database: any SQLDatabase { runner.database }
    var clock: SteadyClock { runner.clock }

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
        SteadyClock.migration(table: table.clockTable),
        CrashLog.migration(group: "apus_saga_crashes"),
        runnerMigration,
    ]

    /// Drops the index on `owner`, which saves an index write for each saga.
    static let compactMigration = SQLMigration(
        "3 compact progress", group: "apus.transactions",
        statements: [
            "DROP INDEX apus_sagas_due", "DROP INDEX apus_sagas_owner",
            "CREATE INDEX apus_sagas_due ON apus_sagas (due_at_ms) WHERE ended_at_ms IS NULL",
        ])

    init(runner: Runner) {
        self.runner = runner
        saves = runner.database.batched { try SagaStore.write($0, in: $1) }
    }

    /// Selects a saga with its state, which may be from a time when the limits were higher.
    static func row(of id: String) -> SQLQuery {
        let query: SQLQuery = "SELECT \(recordColumns) FROM apus_sagas WHERE id = \(id)"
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
        isSkipped = try row.decode("skip_reason", as: String?.self) != nil
        isParked = try row.decode("is_parked", as: Int.self) == 1
    }

    private static func phase(_ text: String) throws -> SagaPhase {
        guard let phase = SagaPhase(rawValue: text) else {
            throw SQLError(.typeMismatch, "a saga's phase is \(text), which this version does not know")
        }
        return phase
    }
}
