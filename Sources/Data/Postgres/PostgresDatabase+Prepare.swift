public import ApusSQL

extension PostgresDatabase: PreparingDatabase {
    /// PostgreSQL's `GIDSIZE`, without the terminator.
    private static let maxNameBytes = 199

    public func preparingIdentity() async throws -> String {
        let row = try await endings.run { session in
            try session.run(
                """
                SELECT current_setting('max_prepared_transactions'), concat(system_identifier, '/', oid)
                FROM pg_control_system(), pg_database WHERE datname = current_database()
                """
            ).rows[0]
        }
        guard try row.decode(at: 0) != "0" else { throw turnedOff }
        return try row.decode(at: 1)
    }

    /// Skips the schema's lock even with `writesTakeTurns`, because an in-doubt transaction would keep holding it.
    public func prepare<T: Sendable>(
        as name: String, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        let command = "PREPARE TRANSACTION \(try Self.literal(name))"
        return try await pool.run(.init(lane: .open, use: .blocking)) { [turnedOff] session in
            let begun = try session.beginWriting()
            let value = try PostgresConnection.lend(session, to: body)
            try session.roundTrip()
            _ = try session.confirm(begun)
            do {
                // A transaction that has failed is rolled back, and only the tag says so.
                guard try session.end(with: command).tag == "PREPARE TRANSACTION" else {
                    throw SQLError(.transactionFailed, "the server rolled the transaction back")
                }
            } catch let error as SQLError {
                // A retry might wait for the locks of this attempt, if that was prepared.
                if session.isBroken {
                    throw SQLError(
                        .outcomeUnknown, "the connection was lost while the server prepared \(name)", cause: error)
                }
                switch (error.cause as? PostgresError)?.sqlState {
                case "55000": throw turnedOff
                case "53200": throw SQLError(.overloaded, "\(error.message); raise max_prepared_transactions")
                default: throw error
                }
            }
            return value
        }
    }

    @discardableResult public func commitPrepared(_ name: String) async throws -> Bool {
        try await end(with: "COMMIT PREPARED \(Self.literal(name))")
    }

    @discardableResult public func rollBackPrepared(_ name: String) async throws -> Bool {
        try await end(with: "ROLLBACK PREPARED \(Self.literal(name))")
    }

    public func preparedTransactions(prefix: String) async throws -> [String] {
        try await endings.run { session in
            try session.run(
                """
                SELECT gid FROM pg_prepared_xacts WHERE database = current_database() AND starts_with(gid, \(prefix))
                ORDER BY prepared
                """
            ).rows.map { try $0.decode(at: 0) }
        }
    }

    private func end(with command: String) async throws -> Bool {
        do {
            try await endings.run { _ = try $0.end(with: command) }
            return true
        } catch let error as SQLError {
            switch (error.cause as? PostgresError)?.sqlState {
            case "42704": return false
            case "55000": throw SQLError(.busy, error.message, sql: command, cause: error.cause)
            default: throw error
            }
        }
    }

    private var turnedOff: SQLError {
        SQLError(
            .cannotPrepare,
            "\(address): max_prepared_transactions is 0; set it in postgresql.conf, to max_connections for example, and "
                + "restart the server")
    }

    /// Quotes the name, because these commands take no parameters.
    private static func literal(_ name: String) throws(SQLError) -> String {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-.:".contains($0)) }
        guard isPlain, (1...maxNameBytes).contains(name.utf8.count) else {
            throw SQLError(
                .misuse,
                "the name of a prepared transaction must be 1 to \(maxNameBytes) ASCII letters, digits and _-.:")
        }
        return "'\(name)'"
    }
}

extension PostgresSession {
    /// Runs a command that ends a transaction. Like a commit, it must not be cancelled.
    fileprivate func end(with command: String) throws -> PostgresReply {
        // COMMIT PREPARED must start its pipeline, and errors of earlier commands must not be attributed to it.
        try roundTrip()
        isCommitting = true
        defer { isCommitting = false }
        let reply = try queue(end: command)
        try roundTrip()
        isInTransaction = false
        return reply
    }
}
