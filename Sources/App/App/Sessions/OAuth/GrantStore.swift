import ApusSecurity

/// Keeps each OAuth grant as a session, so that it ends at every service as a login does.
struct GrantStore: AuthorizationStore {
    /// The maximum number of codes of one user; another one deletes the oldest.
    static let maxCodes: Int = 50
    /// The time for which an expired code is kept, to detect a replay.
    static let codeMemorySeconds: Int64 = 3600

    let sessions: SessionIssuer

    private var database: any SQLDatabase { sessions.store.database }
    private var now: Int64 { sessions.clock.milliseconds }

    func client(_ id: String) async throws -> OAuthClient? {
        try await database.query("SELECT document FROM oauth_clients WHERE id = \(id)").first
            .map { try AuthStore.value($0) as OAuthClient }
    }

    func save(_ code: AuthorizationCode, key: String) async throws {
        let (user, document) = (code.grant.subject, try AuthStore.document(code))
        try await database.transaction { connection in
            try connection.execute(
                """
                DELETE FROM authorization_codes WHERE user_id = \(user) AND digest NOT IN (
                    SELECT digest FROM authorization_codes WHERE user_id = \(user)
                    ORDER BY expires_at DESC LIMIT \(Self.maxCodes - 1))
                """)
            try connection.execute(
                """
                INSERT INTO authorization_codes (digest, user_id, document, expires_at, is_used)
                VALUES (\(key), \(user), \(document), \(code.expiresAt), 0)
                """)
        }
    }

    func code(_ key: String) async throws -> (code: AuthorizationCode, isUsed: Bool)? {
        try await database.query("SELECT document, is_used FROM authorization_codes WHERE digest = \(key)").first.map {
            (try AuthStore.value($0), try $0.decode("is_used", as: Int64.self) == 1)
        }
    }

    func purgeCodes() async throws {
        try await database.purge(
            "authorization_codes", keys: ["digest"], by: "expires_at",
            where: "expires_at <= \(now - Self.codeMemorySeconds * 1000)")
    }

    func redeem(code key: String, for grant: OAuthGrant, refreshKey: String, expiry: TokenLifetimes.Expiry) async throws
        -> Bool
    {
        try await database.transaction { connection in
            // A client that is being removed must not get a session that outlives it.
            let spent = try connection.execute(
                """
                UPDATE authorization_codes SET is_used = 1 WHERE digest = \(key) AND is_used = 0
                    AND EXISTS (SELECT 1 FROM oauth_clients WHERE id = \(grant.clientID))
                """)
            guard spent == 1 else { return false }
            try AuthStore.begin(
                grant.id, userID: grant.subject, digest: refreshKey, expiry: expiry, now: now, on: connection)
            let scope = grant.scopes.joined(separator: " ")
            try connection.execute(
                "UPDATE sessions SET client_id = \(grant.clientID), scope = \(scope) WHERE id = \(grant.id)")
            return true
        }
    }

    func refreshToken(_ key: String) async throws -> (grant: OAuthGrant, expiresAt: Int64, isUsed: Bool)? {
        let rows = try await database.query(
            """
            SELECT id, user_id, client_id, scope, expires_at, sessions.generation - refresh_tokens.generation AS age
            FROM refresh_tokens JOIN sessions ON id = session_id WHERE digest = \(key) AND revoked_at IS NULL
            """)
        guard let row = rows.first else { return nil }
        let grant = OAuthGrant(
            id: try row.decode("id"), clientID: try row.decode("client_id"), subject: try row.decode("user_id"),
            scopes: try row.decode("scope", as: String.self).split(separator: " ").map(String.init))
        return (grant, try row.decode("expires_at"), try row.decode("age", as: Int64.self) > 0)
    }

    func rotate(refreshToken key: String, to next: String, expiry: TokenLifetimes.Expiry) async throws -> Bool {
        if case .rotated = try await sessions.store.rotate(key, to: next, expiry: expiry, now: now) {
            true
        } else {
            false
        }
    }

    func end(grant id: String) async throws {
        let end = TokenLifetimes(accessSeconds: TokenLifetimes.maxOAuthAccessSeconds).expiry(from: now).access
        // Client credentials get a row only now.
        try await database.execute(
            """
            INSERT INTO sessions
                (id, user_id, created_at, expires_at, access_expires_at, generation, revoked_at, is_published)
            VALUES (\(id), '', \(now), \(end), \(end), 0, \(now), 0) ON CONFLICT (id) DO NOTHING
            """)
        try await sessions.end(sessionID: id)
    }

    func hasEnded(grant id: String) async throws -> Bool {
        try await !database.query("SELECT id FROM sessions WHERE id = \(id) AND revoked_at IS NOT NULL").isEmpty
    }
}
