import ApusPrimitives
import ApusSQL

extension PostgresSession {
    private var keys: TurnKeys { TurnKeys(turn: server.lockKey) }

    /// Begins the transaction of a group. The last value of its reply says whether no transaction runs beside the turn.
    ///
    /// - Parameters:
    ///   - isAlone: whether all writers take turns, so that `READ COMMITTED` is enough while none runs beside the turn.
    ///   - expectsOthers: whether some do, whose conflicts the server finds only if this one is `SERIALIZABLE` too.
    func beginGroup(isAlone: Bool, expectsOthers: Bool) throws -> PostgresReply {
        let limits: [String] = [("statement_timeout", TurnLimits.statement), ("lock_timeout", TurnLimits.lock)].map {
            let limit: String = "'\($1.milliseconds)ms'"
            return """
                CASE WHEN CAST(current_setting('\($0)') AS interval) NOT BETWEEN '1ms' AND \(limit)
                    THEN set_config('\($0)', \(limit), true) END
                """
        }
        let forPacing: [String] = [
            "CAST(CAST(pg_snapshot_xmin(pg_current_snapshot()) AS text) AS bigint)",
            "CAST(current_setting('max_connections') AS bigint)",
        ]
        let begun: PostgresReply = try beginWriting(
            isAlone: isAlone && !expectsOthers, locking: [(keys.turn, "")],
            then: limits + (expectsOthers ? forPacing : []) + [
                "pg_advisory_xact_lock_shared(\(keys.prompt))", "pg_try_advisory_xact_lock(\(keys.beside))",
            ])
        limitedAfter = begun
        return begun
    }

    /// Reads the reply of `beginGroup` with `expectsOthers`. Returns nil if it has failed, or has found no others.
    func opening(from begun: PostgresReply) -> GroupPacing.Opening? {
        guard !begun.lastValueIsTrue, let row = begun.rows.first, let id: String = try? row.decode(at: 0),
            let transaction = Int(id)
        else { return nil }
        let end: Int = row.values.count
        return try? GroupPacing.Opening(
            transaction: transaction, oldestRunning: row.decode(at: end - 4), maxConnections: row.decode(at: end - 3))
    }

    /// Begins a transaction that is never committed, and so need not be known to the groups.
    func beginWaiting() throws -> PostgresReply {
        try queue(transactionStart: "BEGIN READ WRITE, ISOLATION LEVEL REPEATABLE READ")
        (isInTransaction, isWriting) = (true, true)
        return try queue(command: "SELECT pg_advisory_xact_lock_shared(\(keys.patient))")
    }

    /// - Parameter mayBeEnded: whether those who wait for it may end it if its client is frozen.
    func beginExclusive(isAlone: Bool, mayBeEnded: Bool) throws -> PostgresReply {
        // In the other order, it would deadlock with a transaction that waits for the turn to commit.
        try beginWriting(
            isAlone: isAlone, locking: [(keys.beside, ""), (keys.turn, "")],
            then: mayBeEnded ? ["pg_advisory_xact_lock_shared(\(keys.patient))"] : [])
    }

    /// Begins a transaction beside the turn. It waits for a group that does not expect it.
    ///
    /// - Parameter prefersIndexes: avoids scans of whole tables, which conflict with any write to them.
    func beginBeside(prefersIndexes: Bool) throws -> PostgresReply {
        let begun: PostgresReply = try beginWriting(
            locking: [(keys.beside, "_shared")], then: ["pg_advisory_xact_lock_shared(\(keys.patient))"])
        if prefersIndexes {
            // The estimated cost of a scan that remains would turn the compiler on.
            for setting in ["enable_seqscan = off", "plan_cache_mode = force_custom_plan", "jit = off"] {
                try queue(command: "SET LOCAL \(setting)")
            }
        }
        isBesideTurn = true
        return begun
    }

    /// Takes the turn for the commit of a transaction that has run beside it, so that none commits while a backup has the turn.
    func joinTurn() throws {
        // Its last statements may be slow too.
        try roundTrip()
        try run(command: "SELECT pg_advisory_xact_lock(\(keys.turn)), pg_advisory_xact_lock_shared(\(keys.prompt))")
        try PostgresConnection.lend(self) { try $0.execute(each: writesInTurn.flatMap { $0() }) }
    }

    /// Ends the sessions that make others wait while the server waits for their clients, which are frozen or gone.
    func evictFrozenWriters() throws {
        let marks: String = [(keys.prompt, TurnLimits.frozenInTurn), (keys.patient, TurnLimits.frozenElsewhere)].map {
            "\(TurnKeys.condition(for: $0)) AND state_change < clock_timestamp() - interval '\($1.milliseconds)ms'"
        }.joined(separator: " OR ")
        _ = try pinned {
            try run(
                command: """
                    SELECT pg_terminate_backend(pid) FROM (
                        SELECT DISTINCT pid FROM pg_locks JOIN pg_stat_activity USING (pid)
                        WHERE datname = current_database() AND wait_event_type = 'Client' AND granted AND (\(marks))
                            AND pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted)
                    ) AS frozen
                    """)
        }
    }

    /// Releases the locks of an interrupted `beginWriting`, but none that another client of a pooler has left in the session.
    var lockRelease: String {
        """
        SELECT CASE mode WHEN 'ShareLock' THEN pg_advisory_unlock_shared(own) ELSE pg_advisory_unlock(own) END
        FROM pg_locks, LATERAL (SELECT CASE
            WHEN \(TurnKeys.condition(for: keys.turn)) THEN \(keys.turn)
            WHEN \(TurnKeys.condition(for: keys.beside)) THEN \(keys.beside) END) AS keys (own)
        WHERE pid = pg_backend_pid() AND own IS NOT NULL
        """
    }

    /// Returns `tooSlow` or `blocked` for the error of a statement that has met the limits of a group, and any other error as it is.
    func applyingLimits(to error: SQLError) -> SQLError {
        guard limitedAfter?.hasSucceeded == true, error.code == .busy || error.code == .interrupted && wasLong else {
            return error
        }
        return SQLError(
            error.code == .busy ? .blocked : .tooSlow, "the statement cannot run in the turn", sql: error.sql)
    }
}
