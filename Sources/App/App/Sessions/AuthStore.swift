import ApusPrimitives
import ApusSecurity

/// The tables of a token issuer: sessions, digests of refresh tokens, signing keys, and OAuth clients and codes.
///
/// Times are in milliseconds since 1970. Methods throw the errors of the database.
public struct AuthStore: Sendable {
    /// The maximum number of sessions of one user; another login ends the oldest.
    static let maxSessions: Int = 50
    /// The number of used refresh tokens that a session keeps, to detect their reuse.
    static let maxUsedTokens: Int = 100
    /// The number of tokens that one refresh and its repetitions may get.
    static let maxRepeatedTokens: Int = 20

    let database: any SQLDatabase

    /// Creates a store on a database that has `migrations`.
    public init(database: any SQLDatabase) { self.database = database }

    /// The migrations of the groups `auth`, `auth-credentials` and `auth-revocations`. They create the tables `sessions`,
    /// `refresh_tokens`, `signing_keys`, `oauth_clients`, `authorization_codes` and `credential_versions`.
    public static let migrations: [SQLMigration] = [
        SQLMigration(
            "sessions", group: "auth",
            statements: [
                """
                CREATE TABLE sessions (
                    id TEXT PRIMARY KEY,
                    user_id TEXT NOT NULL,
                    created_at BIGINT NOT NULL,
                    expires_at BIGINT NOT NULL,
                    access_expires_at BIGINT NOT NULL,
                    generation BIGINT NOT NULL,
                    revoked_at BIGINT,
                    is_published BIGINT NOT NULL
                )
                """,
                "CREATE INDEX sessions_by_user ON sessions (user_id, created_at)",
                "CREATE INDEX sessions_by_expiry ON sessions (expires_at)",
                "CREATE INDEX sessions_to_publish ON sessions (revoked_at) WHERE is_published = 0",
                """
                CREATE TABLE refresh_tokens (
                    digest TEXT PRIMARY KEY,
                    session_id TEXT NOT NULL,
                    generation BIGINT NOT NULL
                )
                """,
                "CREATE INDEX refresh_tokens_by_session ON refresh_tokens (session_id, generation)",
            ]),
        SQLMigration(
            "signing keys", group: "auth",
            statements: [
                """
                CREATE TABLE signing_keys (
                    id TEXT PRIMARY KEY,
                    private_key BLOB NOT NULL,
                    created_at BIGINT NOT NULL
                )
                """
            ]),
        oauthMigration,
        credentialsMigration,
        revocationsMigration,
    ]

    typealias Expiry = TokenLifetimes.Expiry

    /// Begins a session with its first refresh token, and ends the user's oldest when there are too many.
    func begin(_ session: StoredSession, digest: String, expiry: Expiry, now: Int64) async throws {
        try await database.transaction {
            try Self.begin(session.id, userID: session.userID, digest: digest, expiry: expiry, now: now, on: $0)
            guard let scope = session.scopes?.joined(separator: " ") else { return }
            try $0.execute("UPDATE sessions SET scope = \(scope) WHERE id = \(session.id)")
        }
    }

    static func begin(
        _ sessionID: String, userID: String, digest: String, expiry: Expiry, now: Int64,
        on connection: any SQLConnection
    ) throws {
        try connection.execute(
            """
            UPDATE sessions SET revoked_at = \(now) WHERE id IN (
                SELECT id FROM sessions WHERE user_id = \(userID) AND revoked_at IS NULL
                    AND (expires_at > \(now) OR access_expires_at > \(now))
                ORDER BY created_at DESC, id DESC LIMIT 1000 OFFSET \(Self.maxSessions - 1))
            """)
        try connection.execute(
            """
            INSERT INTO sessions
                (id, user_id, created_at, expires_at, access_expires_at, generation, revoked_at, is_published)
            VALUES (\(sessionID), \(userID), \(now), \(expiry.refresh), \(expiry.access), 0, NULL, 0)
            """)
        try connection.execute(
            "INSERT INTO refresh_tokens (digest, session_id, generation) VALUES (\(digest), \(sessionID), 0)")
    }

    enum Rotation: Hashable, Sendable {
        case rotated(StoredSession)
        case unknown
        case expired
        case revoked
        /// The token was used before and may be stolen, so its session has been ended.
        case reused(StoredSession)
    }

    /// Exchanges a refresh token for the next one of its session. Without `next`, it only records a new access token.
    ///
    /// - Parameter grace: the time after an exchange in which a repetition gets a further token of the same generation.
    func rotate(_ digest: String, to next: String?, expiry: Expiry, now: Int64, grace: Duration = .zero) async throws
        -> Rotation
    {
        try await database.transaction { connection in
            let row = try connection.queryOne(
                """
                SELECT sessions.id, user_id, expires_at, access_expires_at, revoked_at, scope, sessions.generation,
                    refresh_tokens.generation AS token_generation
                FROM refresh_tokens JOIN sessions ON sessions.id = session_id WHERE digest = \(digest)
                """)
            guard let row else { return .unknown }
            let session = StoredSession(
                id: try row.decode("id"), userID: try row.decode("user_id"),
                accessExpiresAt: max(expiry.access, try row.decode("access_expires_at")),
                scopes: try row.decode("scope", as: String?.self)?.split(separator: " ").map(String.init))
            guard try row.decode("revoked_at", as: Int64?.self) == nil else { return .revoked }
            let generation: Int64 = try row.decode("generation")
            let age: Int64 = try generation - row.decode("token_generation", as: Int64.self)
            let expiresAt: Int64 = try row.decode("expires_at")
            let siblings: SQLQuery = "refresh_tokens WHERE session_id = \(session.id) AND generation = \(generation)"
            // The last exchange has set the expiry, so its distance from the new one is the time that has passed.
            let isRepeated: Bool =
                try age == 1 && next != nil && abs(expiry.refresh - expiresAt) < grace.milliseconds
                && connection.queryValue("SELECT COUNT(*) FROM \(siblings)", as: Int.self) ?? 0 < Self.maxRepeatedTokens
            guard age == 0 || isRepeated else {
                try connection.execute("UPDATE sessions SET revoked_at = \(now) WHERE id = \(session.id)")
                return .reused(session)
            }
            guard expiresAt > now else { return .expired }
            guard let next else {
                try connection.execute(
                    "UPDATE sessions SET access_expires_at = \(session.accessExpiresAt) WHERE id = \(session.id)")
                return .rotated(session)
            }
            let (nextGeneration, nextExpiry) = isRepeated ? (generation, expiresAt) : (generation + 1, expiry.refresh)
            try connection.execute(
                """
                UPDATE sessions SET generation = \(nextGeneration), expires_at = \(nextExpiry),
                    access_expires_at = \(session.accessExpiresAt) WHERE id = \(session.id)
                """)
            try connection.execute(
                """
                INSERT INTO refresh_tokens (digest, session_id, generation)
                VALUES (\(next), \(session.id), \(nextGeneration))
                """)
            try connection.execute(
                """
                DELETE FROM refresh_tokens
                WHERE session_id = \(session.id) AND generation <= \(generation - Int64(Self.maxUsedTokens))
                """)
            return .rotated(session)
        }
    }
}
