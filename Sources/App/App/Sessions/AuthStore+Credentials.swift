extension AuthStore {
    static let credentialsMigration: SQLMigration = SQLMigration(
        "versions", group: "auth-credentials",
        statements: [
            """
            CREATE TABLE credential_versions (
                user_id TEXT PRIMARY KEY,
                number BIGINT NOT NULL,
                changed_at BIGINT NOT NULL
            )
            """
        ])

    /// Records a version and revokes what the user was issued before, unless it or a later version is known.
    func advance(to version: CredentialVersion, now: Int64) async throws {
        guard version.number > 0 else { return }
        try await database.transaction { connection in
            let changed: Int = try connection.execute(
                """
                INSERT INTO credential_versions (user_id, number, changed_at)
                VALUES (\(version.userID), \(version.number), \(now))
                ON CONFLICT (user_id) DO UPDATE SET number = excluded.number, changed_at = excluded.changed_at
                WHERE credential_versions.number < excluded.number
                """)
            guard changed == 1 else { return }
            try connection.execute(
                """
                UPDATE sessions SET revoked_at = \(now)
                WHERE user_id = \(version.userID) AND revoked_at IS NULL AND id <> \(version.keptSessionID ?? "")
                """)
            try connection.execute("DELETE FROM authorization_codes WHERE user_id = \(version.userID)")
        }
    }

    func hasReplaced(_ version: CredentialVersion, since time: Int64) async throws -> Bool {
        try await !database.query(
            """
            SELECT 1 FROM credential_versions
            WHERE user_id = \(version.userID) AND number > \(version.number) AND changed_at > \(time)
            """
        ).isEmpty
    }

    func unpublishedRevocations(of userID: String) async throws -> [String] {
        try await database.query(
            "SELECT id FROM sessions WHERE user_id = \(userID) AND is_published = 0 AND revoked_at IS NOT NULL",
            as: String.self)
    }
}
