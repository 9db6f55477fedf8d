import ApusSQL
import CoreMetrics

extension PostgresSession {
    /// A transaction whose commit got no response.
    struct Doubt {
        let transaction: String
        let run: String?
    }

    enum Outcome {
        case committed, rolledBack, unknown
    }

    /// Runs `body` on one snapshot. The commit is only queued, and is sent with the next round trip.
    func reading<T>(_ body: (any SQLConnection) throws -> T) throws -> T {
        try beginReading()
        let value = try PostgresConnection.lend(self, to: body)
        try endReading()
        return value
    }

    func beginReading() throws {
        try queue(transactionStart: isPooled ? "BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ" : "BEGIN")
        (isInTransaction, isWriting) = (true, false)
    }

    func endReading() throws {
        try queue(end: server.commitCommand)
        isInTransaction = false
    }

    /// Begins a transaction, which is read-only if the operator has frozen the database.
    ///
    /// - Parameters:
    ///   - inTurn: whether to wait for the schema's advisory lock, which serializes writers across processes.
    ///   - isAlone: whether the caller does its own locking, so that `READ COMMITTED` is enough.
    /// - Returns: the reply to pass to `confirm` before the commit.
    func beginWriting(inTurn: Bool, isAlone: Bool = false) throws -> PostgresReply {
        try queue(transactionStart: "BEGIN READ WRITE, ISOLATION LEVEL \(isAlone ? "READ COMMITTED" : "SERIALIZABLE")")
        (isInTransaction, isWriting) = (true, true)
        // A reload may have turned synchronous_commit off since the session began.
        let opening = """
            pg_current_xact_id(), \(server.readOnly.isOutdated),
            set_config('transaction_read_only', \(server.readOnly.value), true),
            CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END
            """
        guard inTurn else { return try queue(own: "SELECT \(opening)") }
        let key = server.lockKey
        // Each later statement has a new snapshot, in which only this transaction changes anything.
        if isAlone { return try queue(own: "SELECT \(opening) FROM pg_advisory_xact_lock(\(key))") }
        // A snapshot from before the wait would be stale. So the session takes the lock, and hands it to a new transaction.
        // A pooler sees one transaction, and so keeps the session.
        try queue(own: "SELECT pg_advisory_lock(\(key))")
        try queue(transactionStart: "COMMIT AND CHAIN")
        return try queue(own: "SELECT \(opening), pg_advisory_xact_lock(\(key)), pg_advisory_unlock(\(key))")
    }

    private func queue(transactionStart command: String) throws {
        missingMigration = nil
        try queue(command: command)
        if isPooled { try queue(command: server.settings) }
    }

    /// Queues a frequent statement of the engine, which needs no checks behind a pooler.
    @discardableResult
    private func queue(own sql: String) throws -> PostgresReply {
        isPooled ? try queue(command: sql) : try queue("\(raw: sql)", isOwn: true)
    }

    /// Returns the ID of the transaction that `beginWriting` began.
    ///
    /// - Throws: `unavailable` if the transaction has to run again in a new session.
    func confirm(_ begun: PostgresReply) throws -> String {
        if begun.result == nil { try roundTrip() }
        let row = begun.rows[0]
        guard try !row.decode(at: 1, as: Bool.self) else {
            throw lose(
                SQLError(.unavailable, "default_transaction_read_only was reset after the connection was opened"))
        }
        return try row.decode(at: 0)
    }

    func commit() throws {
        isCommitting = true
        defer { isCommitting = false }
        let reply = try queue(end: server.commitCommand)
        // Only the reset of the session can fail after the commit.
        do { try roundTrip() } catch  where reply.tag == "COMMIT" { _ = lose() }
        isInTransaction = false
        guard reply.tag == "COMMIT" else {
            throw SQLError(.transactionFailed, "the server rolled the transaction back")
        }
        commits.increment()
    }

    func inSavepoint(_ work: () throws -> Void) throws -> (any Error)? {
        try queue(command: "SAVEPOINT apus_job").isSavepointCommand = true
        var reason: (any Error)?
        do {
            try work()
            try roundTrip()
        } catch {
            // An error in what is still queued would make the server skip the rollback.
            if failure?.isOfOneJob != false { try? roundTrip() }
            if let failure, isBroken || !failure.isOfOneJob { throw failure }
            (reason, failure) = (error, nil)
            try queue(command: "ROLLBACK TO apus_job").isSavepointCommand = true
        }
        try queue(command: "RELEASE apus_job").isSavepointCommand = true
        return reason
    }

    /// Afterwards the session is either ready for the next transaction or broken.
    func rollBack() {
        // An error in what is still queued would make the server skip the rollback.
        if !isBroken { try? roundTrip() }
        guard !isBroken else { return }
        do {
            try queue(end: "ROLLBACK")
            try queue(command: isPooled ? lockRelease : "SELECT pg_advisory_unlock_all()")
            try roundTrip()
            (isInTransaction, failure) = (false, nil)
        } catch {
            _ = lose()
        }
    }

    /// Releases the lock of an interrupted `beginWriting`, but none that another client of the pooler has left in the session.
    private var lockRelease: String {
        """
        SELECT pg_advisory_unlock(\(server.lockKey)) FROM pg_locks
        WHERE locktype = 'advisory' AND pid = pg_backend_pid() AND objid = \(UInt32(truncatingIfNeeded: server.lockKey))
        """
    }

    /// Returns the outcome of the transaction, or nil if it has not ended yet.
    func outcome(of doubt: Doubt) throws -> Outcome? {
        let row: SQLRow
        do {
            // A pooler may route this to a standby, which may not know the transaction.
            let status: SQLQuery = """
                SELECT pg_xact_status(\(doubt.transaction)), current_setting('synchronous_standby_names')
                WHERE NOT pg_is_in_recovery()
                """
            guard let found = try run(status).rows.first else { return nil }
            row = found
        } catch let error as SQLError where (error.cause as? PostgresError)?.sqlState == "22023" {
            // The ID is "in the future": nothing of the transaction has reached this server's log.
            return .rolledBack
        }
        let status: String? = try row.decode(at: 0)
        if status == "aborted" { return .rolledBack }
        guard doubt.run != nil, server.run == doubt.run else { return .unknown }
        // Committed here does not mean that a synchronous standby has it.
        if status == "committed" { return try row.decode(at: 1) == "" ? .committed : .unknown }
        try run(
            """
            SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE state = 'idle in transaction' AND backend_xid = xid(CAST(\(doubt.transaction) AS xid8))
            """)
        return nil
    }
}
