public import ApusSecurity

extension AuthStore: SigningKeyStore {
    /// Returns all signing keys, newest first.
    public func signingKeys() async throws -> [StoredSigningKey] {
        try await database.read { try Self.keys($0) }
    }

    /// Adds `key` and deletes the IDs from `retired`, unless a key was created after `limit`. Returns all keys.
    public func rotate(
        to key: StoredSigningKey, unlessYoungerThan limit: Int64,
        deleting retired: @escaping @Sendable ([StoredSigningKey]) -> [String]
    ) async throws -> [StoredSigningKey] {
        try await database.transaction { connection in
            let keys = try Self.keys(connection)
            if let newest = keys.first, newest.createdAt > limit { return keys }
            try connection.execute(
                """
                INSERT INTO signing_keys (id, private_key, created_at)
                VALUES (\(key.id), \(key.privateKey), \(key.createdAt))
                """)
            let ids = retired([key] + keys)
            try connection.execute("DELETE FROM signing_keys WHERE id IN (\(list: ids))")
            return try Self.keys(connection)
        }
    }

    /// Deletes the signing keys with these IDs, and ignores unknown IDs.
    public func deleteSigningKeys(_ ids: [String]) async throws {
        try await database.execute("DELETE FROM signing_keys WHERE id IN (\(list: ids))")
    }

    private static func keys(_ connection: any SQLConnection) throws -> [StoredSigningKey] {
        try connection.query("SELECT id, private_key, created_at FROM signing_keys ORDER BY created_at DESC, id DESC")
            .map { row in
                StoredSigningKey(
                    id: try row.decode("id"), privateKey: try row.decode("private_key"),
                    createdAt: try row.decode("created_at"))
            }
    }
}
