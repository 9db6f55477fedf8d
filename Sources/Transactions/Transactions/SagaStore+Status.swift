import ApusSQL
import Foundation

extension SagaStore {
    func status(of id: String, known: Set<String>?, at now: Int64) async throws -> SagaStatus? {
        try await database.query("SELECT \(SagaStatus.columns) FROM apus_sagas WHERE id = \(id)").first.map {
            try SagaStatus($0, known: known, at: now)
        }
    }

    func recent(limit: Int, unfinishedOnly: Bool = false, known: Set<String>?, at now: Int64) async throws
        -> [SagaStatus]
    {
        let filter: SQLQuery = unfinishedOnly ? " WHERE ended_at_ms IS NULL" : ""
        let limit = min(max(limit, 1), 1_000)
        return try await database.read { connection in
            try connection.query(
                "SELECT \(SagaStatus.columns) FROM apus_sagas\(filter) ORDER BY created_at_ms DESC, id DESC LIMIT \(limit)"
            ).map {
                try SagaStatus($0, known: known, at: now)
            }
        }
    }

    func overdue(limit: Int, known: Set<String>, at now: Int64) async throws -> [SagaStatus] {
        try await database.query(
            "SELECT \(SagaStatus.columns) FROM apus_sagas WHERE overdue_at_ms IS NOT NULL ORDER BY overdue_at_ms LIMIT \(limit)"
        ).map { try SagaStatus($0, known: known, at: now) }
    }

    func countOverdue() async throws -> Int {
        try await database.query("SELECT COUNT(*) FROM apus_sagas WHERE overdue_at_ms IS NOT NULL")[0].decode(at: 0)
    }
}

extension SagaStatus {
    /// The columns from which a status is made. They leave out the state, which may be large.
    static var columns: SQLQuery {
        "id, name, phase, steps, error, owner, skip_reason, token, due_at_ms, created_at_ms, ended_at_ms"
    }

    /// - Parameter known: the names of the registered sagas. Any other saga is shown as stuck once it is overdue by
    ///   `SagaStore.stuckAfterMilliseconds`. Pass nil to treat every name as registered.
    init(_ row: SQLRow, known: Set<String>?, at now: Int64) throws {
        let stored = SagaPhase(rawValue: try row.decode("phase")) ?? .stuck
        let obstacle: String? = stored.isFinal ? nil : try SagaStore.obstacle(of: row, known: known, at: now)
        id = try row.decode("id")
        name = try row.decode("name")
        phase = obstacle == nil ? stored : .stuck
        // A damaged row is shown without its steps, so that it does not fail the whole list.
        let records = try? [SagaStepRecord](stored: row.decode("steps"))
        steps = (records ?? []).map { SagaStepStatus($0) }
        error = try obstacle ?? row.decode("error", as: String?.self)
        owner = try row.decode("owner")
        fencingToken = try row.decode("token")
        startedAt = Date(milliseconds: try row.decode("created_at_ms"))
        endedAt = try row.decode("ended_at_ms", as: Int64?.self).map { Date(milliseconds: $0) }
    }

    init(_ record: SagaRecord, fencingToken: Int64, owner: String? = nil) {
        self.init(
            id: record.id, name: record.name, phase: record.phase, steps: record.steps.map { SagaStepStatus($0) },
            error: record.error, owner: owner, fencingToken: fencingToken,
            startedAt: Date(milliseconds: record.createdAt),
            endedAt: record.endedAt.map { Date(milliseconds: $0) })
    }
}

extension SagaStepStatus {
    init(_ step: SagaStepRecord) {
        name = step.name
        phase = step.isMarked ? .pending : step.phase
        attempts = step.attempts
        compensationAttempts = step.compensationAttempts
        error = step.error
        startedAt = step.startedAt.map { Date(milliseconds: $0) }
        endedAt = step.endedAt.map { Date(milliseconds: $0) }
        retryAt = step.retryAt.map { Date(milliseconds: $0) }
        role = step.role
        overdueSince = step.mustEnd ? step.overdueAt.map { Date(milliseconds: $0) } : nil
        intervention = step.intervention.map {
            SagaIntervention(kind: $0.kind, by: $0.by, reason: $0.reason, at: Date(milliseconds: $0.at))
        }
    }
}

extension Date {
    package init(milliseconds: Int64) {
        self.init(timeIntervalSince1970: Double(milliseconds) / 1000)
    }
}
