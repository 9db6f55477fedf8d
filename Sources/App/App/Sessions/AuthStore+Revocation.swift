extension AuthStore {
    static let revocationsMigration: SQLMigration = SQLMigration(
        "index", group: "auth-revocations",
        statements: ["CREATE INDEX sessions_revoked ON sessions (access_expires_at) WHERE revoked_at IS NOT NULL"])

    private static let maxListedIDs: Int = 500

    /// Ends all sessions of a database that has lost recent writes, for `DatabaseSchema.afterDataLoss`.
    ///
    /// Later logins and logouts are unknown, so the signing keys are deleted too. Revoked sessions stay, because they
    /// include those of other issuers.
    public static func endAllSessions(_ connection: any SQLConnection) throws {
        try connection.execute("DELETE FROM refresh_tokens")
        try connection.execute("DELETE FROM authorization_codes")
        try connection.execute("DELETE FROM sessions WHERE revoked_at IS NULL")
        try connection.execute("DELETE FROM signing_keys")
    }

    /// Ends a session within a transaction. `SessionIssuer.maintenance` then publishes the revocation.
    ///
    /// - Parameter until: the time until which an unknown session, such as one of another issuer, stays revoked.
    public static func revoke(sessionID id: String, until: Int64, now: Int64, on connection: any SQLConnection) throws {
        try connection.execute(
            """
            INSERT INTO sessions (id, user_id, created_at, expires_at, access_expires_at, generation, revoked_at, is_published)
            VALUES (\(id), '', \(now), \(until), \(until), 0, \(now), 0)
            ON CONFLICT (id) DO UPDATE SET revoked_at = COALESCE(sessions.revoked_at, excluded.revoked_at)
            """)
    }

    /// Ends a session, and returns it unless it is unknown.
    func revoke(sessionID: String, now: Int64) async throws -> StoredSession? {
        try await database.transaction { connection in
            try connection.execute(
                "UPDATE sessions SET revoked_at = \(now) WHERE id = \(sessionID) AND revoked_at IS NULL")
            return try connection.queryOne(
                "SELECT id, user_id, access_expires_at FROM sessions WHERE id = \(sessionID)", as: StoredSession.self)
        }
    }

    /// Returns the session of a refresh token, even if the token is no longer valid.
    func session(ofRefreshToken digest: String) async throws -> StoredSession? {
        try await database.read { connection in
            try connection.queryOne(
                """
                SELECT sessions.id, user_id, access_expires_at FROM refresh_tokens
                JOIN sessions ON sessions.id = session_id WHERE digest = \(digest)
                """, as: StoredSession.self)
        }
    }

    /// Returns the ended sessions that are not published yet, oldest first.
    func unpublishedRevocations(limit: Int) async throws -> [StoredSession] {
        try await database.read { connection in
            try connection.query(
                """
                SELECT id, user_id, access_expires_at FROM sessions
                WHERE is_published = 0 AND revoked_at IS NOT NULL ORDER BY revoked_at LIMIT \(limit)
                """, as: StoredSession.self)
        }
    }

    /// Returns the ended sessions that the coordination store must have, because their tokens have not expired.
    func publishedRevocations(now: Int64) async throws -> [StoredSession] {
        try await database.query(
            """
            SELECT id, user_id, access_expires_at FROM sessions
            WHERE revoked_at IS NOT NULL AND access_expires_at > \(now) AND is_published = 1
            """, as: StoredSession.self)
    }

    /// Ends those of the sessions that are still open, and returns their number. It writes only if there are any.
    func revokeOpen(among ids: [String], now: Int64) async throws -> Int {
        var count: Int = 0
        for start in stride(from: 0, to: ids.count, by: Self.maxListedIDs) {
            let open: SQLQuery = "WHERE id IN (\(list: ids[start...].prefix(Self.maxListedIDs))) AND revoked_at IS NULL"
            guard try await !database.query("SELECT 1 FROM sessions \(open) LIMIT 1").isEmpty else { continue }
            count += try await database.execute("UPDATE sessions SET revoked_at = \(now), is_published = 0 \(open)")
        }
        return count
    }

    func markPublished(_ sessionID: String) async throws {
        try await database.execute("UPDATE sessions SET is_published = 1 WHERE id = \(sessionID)")
    }

    /// Marks the revocations of unexpired tokens as unpublished, in case the coordination store has lost them.
    ///
    /// - Parameter limit: leaves out the tokens that expire after this time.
    func forgetPublications(now: Int64, until limit: Int64 = .max) async throws {
        try await database.execute(
            """
            UPDATE sessions SET is_published = 0
            WHERE revoked_at IS NOT NULL AND access_expires_at > \(now) AND access_expires_at <= \(limit)
            """)
    }

    /// Deletes at most `limit` sessions that no token can use any more.
    ///
    /// - Returns: how many were deleted.
    func purge(now: Int64, limit: Int) async throws -> Int {
        try await database.transaction { connection in
            let ids: [String] = try connection.query(
                """
                SELECT id FROM sessions
                WHERE expires_at <= \(now) AND access_expires_at <= \(now)
                    AND (revoked_at IS NULL OR is_published = 1)
                ORDER BY expires_at LIMIT \(limit)
                """, as: String.self)
            guard !ids.isEmpty else { return 0 }
            try connection.execute("DELETE FROM refresh_tokens WHERE session_id IN (\(list: ids))")
            return try connection.execute("DELETE FROM sessions WHERE id IN (\(list: ids))")
        }
    }
}
