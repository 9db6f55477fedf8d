import ApusSQL

extension WorkflowRow {
    /// Has the run's code clean up and end. The run ends right here if its code has not begun, or cannot run.
    ///
    /// - Parameter immediately: whether to end the run without its code in any case. Its children still clean up.
    /// - Returns: `ended` if the run has ended here, and `released` otherwise.
    func cancel(_ status: WorkflowStatus, reason: String, immediately: Bool = false) throws -> Transition {
        let run: SQLRow? = try connection.queryOne("SELECT token, is_parked FROM apus_workflows WHERE id = \(id)")
        let hasBegun: Bool = try run?.decode("token", as: Int64.self) != 0
        let isParked: Bool = try run?.decode("is_parked", as: Int.self) == 1
        // A parked run can be replayed, unless it was cancelled before, and its clean-up is what has failed.
        let isBlocked: Bool = status.phase == .stuck && (!isParked || status.cancelReason != nil)
        if immediately || !hasBegun || isBlocked {
            try cancelChildren(reason: reason)
            return try end(as: .cancelled, error: reason)
        }
        guard status.cancelReason == nil else { return .released }
        try connection.execute(each: ["UPDATE apus_workflows SET cancel_reason = \(reason) WHERE id = \(id)"])
        return try release(as: .queued, until: now)
    }

    func cancelChildren(reason: String) throws {
        let children: [WorkflowStatus] = try connection.query(
            "SELECT \(WorkflowStatus.columns) FROM apus_workflows WHERE parent = \(id) AND ended_at_ms IS NULL ORDER BY id"
        ).map(WorkflowStatus.init)
        // A child that is cleaning up already must be able to finish that, even if it is parked.
        for child in children where child.cancelReason == nil {
            _ = try WorkflowRow(id: child.id, connection: connection, now: now).cancel(child, reason: reason)
        }
    }
}
