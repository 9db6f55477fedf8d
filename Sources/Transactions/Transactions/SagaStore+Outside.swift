import ApusSQL

extension SagaStore {
    static func record(_ id: String, in connection: any SQLConnection) throws -> SagaRecord {
        guard let row = try connection.queryOne(row(of: id)) else {
            throw SagaError(.notFound, "there is no saga \(id)")
        }
        return try SagaRecord(row)
    }

    /// Saves `record` even if the saga is claimed, clears the claim, and makes an unfinished saga due at `due`.
    static func forceSave(_ record: SagaRecord, at due: Int64, in connection: any SQLConnection) throws {
        try connection.execute(
            """
            UPDATE apus_sagas SET phase = \(record.phase.rawValue), stuck_phase = \(record.stuckPhase?.rawValue),
                error = \(record.error), steps = \(record.steps.storedText()), overdue_at_ms = \(record.overdueAt),
                ended_at_ms = \(record.endedAt), \(RunTable.release), is_ready = 0, is_parked = \(record.isParked ? 1 : 0),
                due_at_ms = \(record.phase.isFinal ? RunTable.never : due)
            WHERE id = \(record.id)
            """)
    }

    /// Stores a signal. If the saga is waiting for the signal, sets the saga's due time to `now`. A saga that is being
    /// executed needs no wake-up, because its coordinator checks for signals before letting the saga wait.
    ///
    /// - Returns: false if a signal of this name is already stored; `payload` is then ignored. But if the saga is stuck
    ///   because the stored payload cannot be decoded, `payload` replaces the stored one, and the result is true.
    func insert(signal name: String, _ payload: [UInt8], for id: String, at now: Int64) async throws -> Bool {
        try await database.transaction { try Self.insert(signal: name, payload, for: id, at: now, in: $0) }
    }

    static func insert(
        signal name: String, _ payload: [UInt8], for id: String, at now: Int64, in connection: any SQLConnection
    ) throws -> Bool {
        let record = try Self.record(id, in: connection)
        guard let step = record.steps.first(where: { $0.name == name && $0.role == .signal }) else {
            throw SagaError(.notFound, "the saga \(id) has no step that waits for the signal \(name)")
        }
        let inserted = try connection.execute(
            """
            INSERT INTO apus_saga_signals (saga_id, name, payload) VALUES (\(id), \(name), \(text(payload)))
            ON CONFLICT DO NOTHING
            """)
        let tooLate = SagaError(.wrongPhase, "the saga \(id) no longer waits for the signal \(name)")
        guard inserted == 1 else {
            if try signal(name, for: id, in: connection)?.isEmpty == true { throw tooLate }
            let row: SQLRow? = try connection.queryOne("SELECT \(SagaStatus.columns) FROM apus_sagas WHERE id = \(id)")
            let cause: String? =
                try record.stuckPhase == .running
                ? record.error : row.flatMap { try obstacle(of: $0, known: nil, at: now) }
            guard cause?.hasPrefix(SagaState.unreadableSignal(name)) == true else { return false }
            try replace(signal: name, payload, for: id, at: now, in: connection)
            return true
        }
        guard record.stuckPhase ?? record.phase == .running, step.phase == .pending || step.phase == .running else {
            throw tooLate
        }
        if record.phase == .running, step.awaitsSignal {
            try connection.execute("UPDATE apus_sagas SET due_at_ms = \(now) WHERE id = \(id) AND owner IS NULL")
        }
        return true
    }

    /// Returns the payload of a signal, or nil if the store has no entry for it. An empty payload means that the wait
    /// has timed out.
    func signal(_ name: String, for id: String) async throws -> [UInt8]? {
        try await database.read { try Self.signal(name, for: id, in: $0) }
    }

    /// Ends the wait for a signal by storing an empty payload, so that later senders are rejected.
    ///
    /// - Returns: false if the signal has arrived meanwhile.
    func close(signal name: String, for id: String) async throws -> Bool {
        try await database.transaction { connection in
            try connection.execute(
                "INSERT INTO apus_saga_signals (saga_id, name, payload) VALUES (\(id), \(name), '') ON CONFLICT DO NOTHING"
            )
            return try Self.signal(name, for: id, in: connection)?.isEmpty == true
        }
    }

    static func signal(_ name: String, for id: String, in connection: any SQLConnection) throws -> [UInt8]? {
        try connection.queryOne("SELECT payload FROM apus_saga_signals WHERE saga_id = \(id) AND name = \(name)")
            .map { Array(try $0.decode("payload", as: String.self).utf8) }
    }

    private static func replace(
        signal name: String, _ payload: [UInt8], for id: String, at now: Int64, in connection: any SQLConnection
    ) throws {
        try connection.execute(
            "UPDATE apus_saga_signals SET payload = \(text(payload)) WHERE saga_id = \(id) AND name = \(name)")
        try connection.execute(
            """
            UPDATE apus_sagas SET phase = 'running', stuck_phase = NULL, error = NULL, \(RunTable.release), is_ready = 0,
                is_parked = 0, due_at_ms = \(now)
            WHERE id = \(id)
            """)
    }
}
