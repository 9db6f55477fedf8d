import ApusSQL

extension WorkflowRow {
    func status() throws -> WorkflowStatus? {
        guard WorkflowStore.violation(ofName: id) == nil else { return nil }
        return try connection.queryOne("SELECT \(WorkflowStatus.columns) FROM apus_workflows WHERE id = \(id)")
            .map(WorkflowStatus.init)
    }

    func existingStatus() throws -> WorkflowStatus {
        guard let status = try status() else { throw WorkflowError(.notFound, "there is no run \(id)") }
        return status
    }

    /// Returns the output or the error of the run, or nil if it has not ended.
    func result() throws -> Result<String, WorkflowError>? { try result(given: existingStatus()) }

    func result(given status: WorkflowStatus) throws -> Result<String, WorkflowError>? {
        switch status.phase {
        case .completed:
            return .success(try connection.queryValue("SELECT output FROM apus_workflows WHERE id = \(id)") ?? "")
        case .failed: return .failure(WorkflowError(.failed, status.error ?? ""))
        case .cancelled: return .failure(WorkflowError(.cancelled, status.error ?? ""))
        case .queued, .running, .waiting, .stuck: return nil
        }
    }

    /// - Throws: `WorkflowError`: `notFound`, or `invalid` for a damaged history.
    func history() throws -> WorkflowHistory {
        let status = try existingStatus()
        guard let run = try connection.queryOne("SELECT input, pending FROM apus_workflows WHERE id = \(id)"),
            try run.decode("pending", as: String?.self) == nil || status.pending != nil
        else { throw WorkflowError(.invalid, "the pending call of the run \(id) cannot be decoded") }
        return try WorkflowHistory(
            status: status, input: run.decode("input"), rows: connection.query(Self.events(of: id)))
    }

    static func events(of id: String) -> SQLQuery {
        // `maxHistoryBytes` is the limit of a history.
        let query: SQLQuery = "SELECT * FROM apus_workflow_events WHERE run = \(id) ORDER BY number"
        return query.withoutResultLimit
    }
}

extension WorkflowHistory {
    /// Decodes the result of `WorkflowRow.events(of:)`.
    ///
    /// - Throws: `WorkflowError.Code.invalid` for a damaged history.
    init(status: WorkflowStatus, input: String, rows: [SQLRow]) throws {
        let events = try zip(1..., rows).map { number, row in
            guard try row.decode("number", as: Int.self) == number,
                let kind = Event.Kind(rawValue: try row.decode("kind"))
            else {
                throw WorkflowError(
                    .invalid, "event \(number) of the run \(status.id) is missing, or of an unknown kind")
            }
            return try Event(
                kind: kind, name: row.decode("name"), value: row.decode("value"),
                errorCode: row.decode("error_code", as: String?.self).map(WorkflowError.Code.init(rawValue:)),
                error: row.decode("error"))
        }
        self.init(status: status, input: input, events: events)
    }
}

extension WorkflowStatus {
    static var columns: SQLQuery {
        "id, name, phase, generation, pending, error, parent, owner, created_at_ms, ended_at_ms, cancel_reason"
    }

    /// Decodes a row. A damaged run gets a status too, so that it can be shown and cancelled.
    init(_ row: SQLRow) throws {
        try self.init(
            id: row.decode("id"), workflow: row.decode("name"), phase: Phase(rawValue: row.decode("phase")) ?? .stuck,
            generation: row.decode("generation"),
            pending: row.decode("pending", as: String?.self).flatMap { try? WorkflowCoding<Pending>().decode($0) },
            error: row.decode("error"), parent: row.decode("parent"), owner: row.decode("owner"),
            createdAt: row.decode("created_at_ms"), endedAt: row.decode("ended_at_ms"),
            cancelReason: row.decode("cancel_reason"))
    }
}
