import ApusSQL

/// Stores notes for operators on a workflow run: its failed attempts, and the operators' actions. Replay ignores them.
///
/// A note is stored like a signal, as a row of `apus_workflow_signals`, but with an empty name. Its `taken_at_ms`
/// column, which says when a signal was consumed, is set to the far future. So a note does not look like a waiting
/// signal, and the purge of old signals skips it. It is purged together with the run.
extension WorkflowRow {
    private static let attemptsPrefix: String = "apus.attempts/"

    /// Records a failed attempt of a step.
    ///
    /// - Parameter event: the position, from 1, that the step's result will have in the run's history.
    func noteFailure(of attempt: Int, error: String, event: Int) throws {
        let earlier: [FailedAttempts] = try failedAttempts(event: event)
        try write(earlier.adding(attempt, error: error, at: now), key: Self.attemptsPrefix + String(event))
    }

    func failedAttempts(event: Int) throws -> [FailedAttempts] {
        let json: String? = try note(Self.attemptsPrefix + String(event))
        // A damaged record of failed attempts must not stop the run, so it counts as empty.
        return json.flatMap { try? WorkflowCoding<[FailedAttempts]>().decode($0) } ?? []
    }

    func deleteFailedAttempts() throws {
        try connection.execute("DELETE FROM apus_workflow_signals WHERE \(isNote(under: Self.attemptsPrefix))")
    }

    func note(_ key: String) throws -> String? {
        try connection.queryValue(
            "SELECT payload FROM apus_workflow_signals WHERE run = \(id) AND idempotency_key = \(key) AND name = ''")
    }

    func record(_ request: RunRequest) throws {
        try write(request.intervention(at: now), key: request.key)
        let isIntervention: SQLQuery = isNote(under: RunIntervention.keyPrefix)
        try connection.execute(
            """
            DELETE FROM apus_workflow_signals WHERE \(isIntervention) AND number NOT IN (
                SELECT number FROM apus_workflow_signals WHERE \(isIntervention)
                ORDER BY number DESC LIMIT \(RunIntervention.maxKept))
            """)
    }

    func interventions() throws -> [RunIntervention] {
        try connection.query(
            "SELECT payload FROM apus_workflow_signals WHERE \(isNote(under: RunIntervention.keyPrefix)) ORDER BY number"
        ).map { try WorkflowCoding<RunIntervention>().decode($0.decode("payload")) }
    }

    private func isNote(under prefix: String) -> SQLQuery {
        "run = \(id) AND name = '' AND idempotency_key LIKE \(prefix + "%")"
    }

    private func write(_ value: some Encodable, key: String) throws {
        let json: String = SagaStore.text(try SagaState.encode(value))
        let number: Int64 = try nextSignalNumber()
        try connection.execute(
            "DELETE FROM apus_workflow_signals WHERE run = \(id) AND idempotency_key = \(key) AND name = ''")
        try connection.execute(
            """
            INSERT INTO apus_workflow_signals (run, number, name, idempotency_key, payload, sent_at_ms, taken_at_ms)
            VALUES (\(id), \(number), '', \(key), \(json), \(now), \(RunTable.never))
            """)
    }
}
