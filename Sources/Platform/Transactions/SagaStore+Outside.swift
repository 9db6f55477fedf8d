import ApusSQL

extension SagaStore {
    /// - Throws: `SagaError.Code.notFound`.
    static func record(_ id: String, in connection: any SQLConnection) throws -> SagaRecord {
        guard let row = try connection.queryOne("SELECT * FROM apus_sagas WHERE id = \(id)") else {
            throw SagaError(.notFound, "there is no saga \(id)")
        }
        return try SagaRecord(row)
    }

    /// Writes the steps whoever has the claim, which ends it, and makes the saga due.
    static func overrule(_ record: SagaRecord, at now: Int64, in connection: any SQLConnection) throws {
        try connection.execute(
            """
            UPDATE apus_sagas SET steps = \(record.steps.json()), overdue_at_ms = \(record.overdueAt), owner = NULL,
                run = NULL, due_at_ms = \(now)
            WHERE id = \(record.id)
            """)
    }

    /// Stores a signal, and makes the saga due if it waits for it. A saga that is claimed learns of it in `save`.
    ///
    /// - Returns: false if it was there already.
    func insert(signal name: String, _ payload: [UInt8], for id: String, at now: Int64) async throws -> Bool {
        try await database.transaction { connection in
            let record = try Self.record(id, in: connection)
            guard let step = record.steps.first(where: { $0.name == name && $0.role == .signal }) else {
                throw SagaError(.notFound, "the saga \(id) has no step that waits for the signal \(name)")
            }
            let inserted = try connection.execute(
                """
                INSERT INTO apus_saga_signals (saga_id, name, payload) VALUES (\(id), \(name), \(Self.text(payload)))
                ON CONFLICT DO NOTHING
                """)
            guard inserted == 1 else { return false }
            guard record.stuckPhase ?? record.phase == .running, step.phase == .pending || step.phase == .running else {
                throw SagaError(.wrongPhase, "the saga \(id) no longer waits for the signal \(name)")
            }
            if record.phase == .running, step.awaitsSignal {
                try connection.execute("UPDATE apus_sagas SET due_at_ms = \(now) WHERE id = \(id) AND owner IS NULL")
            }
            return true
        }
    }

    func signal(_ name: String, for id: String) async throws -> [UInt8]? {
        try await database.query("SELECT payload FROM apus_saga_signals WHERE saga_id = \(id) AND name = \(name)")
            .first.map { Array(try $0.decode("payload", as: String.self).utf8) }
    }
}
