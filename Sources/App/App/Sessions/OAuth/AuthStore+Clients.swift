public import ApusSecurity
import Foundation

extension AuthStore {
    static let oauthMigration: SQLMigration = SQLMigration(
        "oauth", group: "auth",
        statements: [
            "CREATE TABLE oauth_clients (id TEXT PRIMARY KEY, document TEXT NOT NULL, created_at BIGINT NOT NULL)",
            """
            CREATE TABLE authorization_codes (
                digest TEXT PRIMARY KEY,
                user_id TEXT NOT NULL,
                document TEXT NOT NULL,
                expires_at BIGINT NOT NULL,
                is_used BIGINT NOT NULL
            )
            """,
            "CREATE INDEX authorization_codes_by_user ON authorization_codes (user_id, expires_at)",
            "CREATE INDEX authorization_codes_by_expiry ON authorization_codes (expires_at)",
            // A session that is not an OAuth grant has no client.
            "ALTER TABLE sessions ADD COLUMN client_id TEXT",
            "ALTER TABLE sessions ADD COLUMN scope TEXT",
            "CREATE INDEX sessions_by_client ON sessions (client_id) WHERE client_id IS NOT NULL",
        ])

    /// Stores a client from `OAuthClient.register`.
    public func add(_ client: OAuthClient, now: Int64) async throws {
        let document = try Self.document(client)
        try await database.execute(
            "INSERT INTO oauth_clients (id, document, created_at) VALUES (\(client.id), \(document), \(now))")
    }

    /// Returns all clients, oldest first.
    public func clients() async throws -> [OAuthClient] {
        try await database.query("SELECT document FROM oauth_clients ORDER BY created_at, id").map {
            try Self.value($0)
        }
    }

    /// Removes a client and ends its grants, including those that it has got for itself.
    ///
    /// Every service rejects its tokens once `SessionIssuer.maintenance` has published that, which it does each second.
    ///
    /// - Returns: false if there is no such client.
    package func removeClient(_ id: String, now: Int64) async throws -> Bool {
        try await database.transaction { connection in
            try connection.execute(
                "UPDATE sessions SET revoked_at = \(now) WHERE client_id = \(id) AND revoked_at IS NULL")
            guard try connection.execute("DELETE FROM oauth_clients WHERE id = \(id)") == 1 else { return false }
            // Client credentials have no rows, so verifiers also look for a session with the ID of their client.
            let until: Int64 = now + TokenLifetimes.maxOAuthAccessSeconds * 1000
            try Self.revoke(sessionID: id, until: until, now: now, on: connection)
            return true
        }
    }

    static func document(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
    }

    static func value<Value: Decodable>(_ row: SQLRow) throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(row.decode("document", as: String.self).utf8))
    }
}
