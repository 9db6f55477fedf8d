import Foundation

/// One step of a schema, applied once to each database and recorded there by its name.
public struct SQLMigration: Sendable {
    /// Unique in its group. Never renamed, and never changed once it was released.
    public let name: String
    /// Whose schema it is. Each group is ordered for itself, so a library and a service can share a file.
    public let group: String
    let apply: @Sendable (any SQLConnection) throws -> Void

    public init(
        _ name: String, group: String = "main", apply: @escaping @Sendable (any SQLConnection) throws -> Void
    ) {
        self.name = name
        self.group = group
        self.apply = apply
    }

    /// A migration of statements only, run in order.
    public init(_ name: String, group: String = "main", statements: [SQLQuery]) {
        self.init(name, group: group) { connection in
            for statement in statements { try connection.execute(statement) }
        }
    }
}

extension SQLDatabase {
    public func migrate(_ migrations: [SQLMigration]) async throws {
        try await SQLMigration.whileOthersMigrate {
            try await transaction { try SQLMigration.apply(migrations, on: $0) }
        }
    }
}

/// A connection that remembers which migrations it has found applied, because a lookup costs it a round trip.
package protocol SQLMigrationCache {
    /// Returns the remembered result, or that of `lookUp`.
    func isApplied(_ migration: SQLMigration, lookUp: () throws -> Bool) throws -> Bool
}

extension SQLMigration {
    /// Returns whether a database that has been migrated has this migration.
    ///
    /// Only "yes" is cached, so all processes see the migration from the same point in the order of commits.
    package func isApplied(in connection: any SQLConnection) throws -> Bool {
        func lookUp() throws -> Bool {
            try !connection.query(#"SELECT 1 FROM apus_migrations WHERE "group" = \#(group) AND name = \#(name)"#)
                .isEmpty
        }
        guard let cache = connection as? any SQLMigrationCache else { return try lookUp() }
        return try cache.isApplied(self, lookUp: lookUp)
    }

    /// With a busy timeout of five seconds: a minute.
    static let maxAttempts = 12

    /// Another instance may be at it, with a migration that takes longer than the busy timeout.
    package static func whileOthersMigrate(_ migrate: () async throws -> Void) async throws {
        for _ in 1..<maxAttempts {
            do { return try await migrate() } catch let error as SQLError where error.code == .busy {}
        }
        try await migrate()
    }

    package static func apply(_ migrations: [SQLMigration], on connection: any SQLConnection) throws {
        try connection.execute(
            """
            CREATE TABLE IF NOT EXISTS apus_migrations (
                "group" TEXT NOT NULL, position BIGINT NOT NULL, name TEXT NOT NULL, applied_at_ms BIGINT NOT NULL,
                PRIMARY KEY ("group", name), UNIQUE ("group", position))
            """)
        var groups: [String] = []
        for migration in migrations where !groups.contains(migration.group) { groups.append(migration.group) }
        for group in groups {
            let rows = try connection.query(
                #"SELECT name FROM apus_migrations WHERE "group" = \#(group) ORDER BY position"#)
            let applied = try rows.map { try $0.decode(at: 0, as: String.self) }
            let wanted = migrations.filter { $0.group == group }
            try check(wanted.map(\.name), against: applied, group: group)
            for (position, migration) in wanted.enumerated().dropFirst(applied.count) {
                try migration.apply(connection)
                try connection.execute(
                    #"""
                    INSERT INTO apus_migrations ("group", position, name, applied_at_ms)
                    VALUES (\#(group), \#(position), \#(migration.name), \#(Int64(Date().timeIntervalSince1970 * 1000)))
                    """#)
            }
        }
    }

    private static func check(_ wanted: [String], against applied: [String], group: String) throws(SQLError) {
        for (position, name) in wanted.enumerated() where wanted[..<position].contains(name) {
            throw SQLError(.migrationOrder, "the group \(group) has two migrations named \(name)")
        }
        if let unknown = applied.first(where: { !wanted.contains($0) }) {
            throw SQLError(
                .unknownMigration,
                "the database has the migration \(group)/\(unknown), which is unknown to this program: "
                    + "it was last used by a newer version")
        }
        for (name, before) in zip(wanted, applied) where name != before {
            throw SQLError(
                .migrationOrder,
                "the migration \(group)/\(name) is in the place of \(before), which was applied; append new ones")
        }
    }
}
