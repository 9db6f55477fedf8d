package import ApusSQL

extension PostgresDatabase {
    /// Runs statements and their commit in one round trip, so a client that stalls holds no lock. Returns the rows of each.
    ///
    /// A transaction that writes is `READ COMMITTED`: a statement that follows a lock sees what the last holder committed.
    /// If the connection breaks during the commit, the statements may take effect twice.
    package func pipeline(_ statements: [SQLQuery], writes: Bool) async throws -> [[SQLRow]] {
        for statement in statements { try PostgresConnection.admit(statement) }
        return try await pool.run { session in
            if writes { try session.beginWritingUnconfirmed() } else { try session.beginReading() }
            let replies: [PostgresReply] = try statements.map { try session.queue($0) }
            if writes { try session.commit() } else { try session.endReading() }
            try session.roundTrip()
            return replies.map(\.rows)
        }
    }
}
