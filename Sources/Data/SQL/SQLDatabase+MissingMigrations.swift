extension SQLDatabase {
    /// Returns a message for the developer if any of `migrations` has not been applied.
    ///
    /// - Parameter name: the Swift expression for `migrations`.
    package func missingMigrations(_ migrations: [SQLMigration], named name: String) async throws -> String? {
        let message = "the database lacks \(name): apply them with migrate(_:)"
        do {
            return try await read { connection in
                try migrations.allSatisfy { try $0.isApplied(in: connection) } ? nil : message
            }
        } catch let error as SQLError where error.code == .invalidStatement {
            // A database that was never migrated has no table of migrations.
            return message
        }
    }
}
