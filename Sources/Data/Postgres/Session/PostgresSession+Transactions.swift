import ApusSQL
import CoreMetrics

extension PostgresSession {
    /// A transaction whose commit got no response.
    struct Doubt {
        let transaction: String
        let run: String?
    }

    struct Savepoint {
        let name: String
        let reply: PostgresReply
        /// The number of `writesInTurn` before it.
        let writesInTurn: Int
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
    ///   - isAlone: whether the caller does its own locking, so that `READ COMMITTED` is enough.
    ///   - locks: the advisory locks to take first, each with the suffix of its functions.
    ///   - expressions: evaluated once it has those. Their values end the row of the reply.
    /// - Returns: the reply to pass to `confirm` before the commit.
    func beginWriting(
        isAlone: Bool = false, locking locks: [(key: Int64, mode: String)] = [], then expressions: [String] = []
    ) throws -> PostgresReply {
        try queueBegin(level: isAlone || !locks.isEmpty ? "READ COMMITTED" : "SERIALIZABLE")
        let opening: String = "pg_current_xact_id(), \(server.readOnly.isOutdated), \(writeSettings)"
        func select(_ more: [String]) -> String { "SELECT " + ([opening] + more + expressions).joined(separator: ", ") }
        guard let last = locks.last else { return try queue(own: select([])) }
        if isAlone {
            // Each later statement has a new snapshot, in which only this transaction changes anything.
            for (key, mode) in locks.dropLast() { try queue(own: "SELECT pg_advisory_xact_lock\(mode)(\(key))") }
            return try queue(own: select([]) + " FROM pg_advisory_xact_lock\(last.mode)(\(last.key))")
        }
        let handOver: String = select(locks.map { "pg_advisory_xact_lock\($1)(\($0)), pg_advisory_unlock\($1)(\($0))" })
        if !isPooled {
            // Later, this round trip would hold the locks before anything marks the session as one that may be ended.
            _ = try statement(
                for: "\(raw: handOver)", as: PreparedStatements.Key(sql: handOver, types: []), isOwn: true)
        }
        // A snapshot from before the wait would be stale. So the session takes the locks, and hands them to a new transaction.
        // A pooler sees one transaction, and so keeps the session. Only the second takes of the server's room for `SERIALIZABLE`.
        try queue(own: "SELECT " + locks.map { "pg_advisory_lock\($1)(\($0))" }.joined(separator: ", "))
        try queue(transactionStart: "COMMIT AND CHAIN", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
        return try queue(own: handOver)
    }

    /// Begins a `READ COMMITTED` transaction whose commit is sent without `confirm`. It has no ID until it writes.
    func beginWritingUnconfirmed() throws {
        try queueBegin(level: "READ COMMITTED")
        try queue(own: ServerParameters.statement(evaluating: [writeSettings]))
    }

    private func queueBegin(level: String) throws {
        try queue(transactionStart: "BEGIN READ WRITE, ISOLATION LEVEL \(level)")
        isInTransaction = true
        isWriting = true
    }

    /// The expressions that open each write. A reload may have turned `synchronous_commit` off since the session began.
    private var writeSettings: String {
        """
        set_config('transaction_read_only', \(server.readOnly.value), true),
        CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END
        """
    }

    func queue(transactionStart commands: String...) throws {
        missingMigration = nil
        isBesideTurn = false
        writesInTurn = []
        limitedSince = nil
        wasLong = false
        limitedAfter = nil
        for command in commands { try queue(command: command) }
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
        limitedAfter = nil
        guard reply.tag == "COMMIT" else {
            throw SQLError(.transactionFailed, "the server rolled the transaction back")
        }
        commits.increment()
    }

    /// Makes sure that no failure of an earlier statement is taken for that of a later one.
    func settleQueued() throws {
        if let failure { throw failure }
        if hasQueuedStatements { try roundTrip() }
    }

    /// Releases a savepoint, after undoing it if its work has thrown or failed. Returns the reason in that case.
    ///
    /// - Throws: an error that ends the whole transaction.
    func end(_ savepoint: Savepoint, after thrown: (any Error)?) throws -> (any Error)? {
        var reason: (any Error)? = thrown ?? failure
        if reason == nil { do { try roundTrip() } catch { reason = error } }
        if reason != nil {
            // An error in what is still queued would make the server skip the rollback.
            if failure?.isOfOneJob != false { try? roundTrip() }
            if let failure, isBroken || !failure.isOfOneJob { throw failure }
            try queueRollback(to: savepoint)
        }
        try queue(command: "RELEASE \(savepoint.name)").isSavepointCommand = true
        return reason
    }

    func queueNewSavepoint() throws -> Savepoint {
        lastSavepointNumber += 1
        let name: String = "apus_\(lastSavepointNumber)"
        let reply: PostgresReply = try queue(command: "SAVEPOINT \(name)")
        reply.isSavepointCommand = true
        return Savepoint(name: name, reply: reply, writesInTurn: writesInTurn.count)
    }

    /// - Throws: the session's failure, if that has come before the savepoint.
    func queueRollback(to savepoint: Savepoint) throws {
        if let failure, savepoint.reply.result != nil, !savepoint.reply.hasSucceeded { throw failure }
        failure = nil
        writesInTurn.removeLast(writesInTurn.count - savepoint.writesInTurn)
        try queue(command: "ROLLBACK TO \(savepoint.name)").isSavepointCommand = true
    }

    /// Sends what is queued, whose failure would make the server skip a rollback. An earlier failure remains the session's.
    func flushBeforeRollback() {
        let earlier: SQLError? = failure
        if !isBroken { try? roundTrip() }
        if !isBroken, let earlier { failure = earlier }
    }

    /// Afterwards the session is either ready for the next transaction or broken.
    func rollBack() {
        limitedAfter = nil
        flushBeforeRollback()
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
