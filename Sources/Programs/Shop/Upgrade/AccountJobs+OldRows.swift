import ApusApp

extension AccountJobs {
    private struct OldRow: Decodable {
        let userID: String
        let kind: String
        let requestedAt: Int64
        let addressDigest: String?
    }

    /// Turns the unfinished rows of `account_jobs`, the queue of 0.2.0 and 0.3.0, into jobs.
    static let oldRowsMigration: SQLMigration = SQLMigration("jobs", group: "user-accounts") { sql in
        // If an account has both passes of its erasure, the first must replace the second.
        let query: SQLQuery = """
            SELECT user_id, kind, requested_at, address_digest FROM account_jobs
            WHERE user_id <> '' ORDER BY kind = 'erase', requested_at
            """
        for row in try sql.query(query, as: OldRow.self) { try enqueue(row, in: sql) }
        try sql.execute("DROP TABLE account_jobs")
    }

    private static func enqueue(_ row: OldRow, in sql: any SQLConnection) throws {
        let id: String = row.userID
        switch row.kind {
        case "endSessions": try endSessions.enqueue(id, in: sql)
        case "replicate": try replicate.enqueue(id, in: sql)
        case "mailReset": try mailReset.enqueue(ResetMail(userID: id, requestedAt: row.requestedAt), key: id, in: sql)
        case "erase": try erase.enqueue(Erasure(userID: id, addressDigest: row.addressDigest), key: id, in: sql)
        // The old processes have stopped, so no request is in flight, and the second pass need not wait.
        case "eraseAgain": try erase.enqueue(Erasure(userID: id, isRepetition: true), key: id, in: sql)
        default: throw AppError("account_jobs has a row of the unknown kind '\(row.kind)'")
        }
    }
}
