import ApusPrimitives

/// One step of a schema, applied once to each database and recorded there by its name.
public struct SQLMigration: Sendable {
    /// Whether programs that do not have a migration may run on a database that has it.
    public enum Compatibility: String, Sendable, Codable {
        /// Older programs keep working, so a deploy can be rolled back.
        case compatible
        /// Older programs reject the database.
        case breaking
    }

    /// Unique in its group. Never renamed, and never changed once it was released.
    public let name: String
    /// The owner of the schema. Each group has its own order, so a library and a service can share a database.
    public let group: String
    /// Whether it is part of a list that describes the whole database, so that it can exclude programs without its group.
    package var isRequired: Bool = false
    let declaredCompatibility: Compatibility?
    private let queries: [SQLQuery]?
    private let body: (@Sendable (any SQLConnection) throws -> Void)?
    /// Cached, because each start needs the analysis several times, and most migrations are static.
    private let analysis: Locked<MigrationScript?> = Locked(nil)

    /// Creates a migration that runs a closure. The closure may run more than once before it is committed.
    ///
    /// - Parameter compatibility: whether older programs may run on it. By default, it is breaking.
    public init(
        _ name: String, group: String = "main", compatibility: Compatibility? = nil,
        apply: @escaping @Sendable (any SQLConnection) throws -> Void
    ) {
        self.init(name, group: group, declared: compatibility, queries: nil, body: apply)
    }

    /// Creates a migration that runs statements in order.
    ///
    /// A migration of `CREATE INDEX CONCURRENTLY` and `DROP INDEX CONCURRENTLY` runs outside a transaction on PostgreSQL, and
    /// must have no other statements. SQLite runs them without that word.
    ///
    /// - Parameter compatibility: whether older programs may run on it. By default, they may if all statements are plainly additive.
    public init(_ name: String, group: String = "main", compatibility: Compatibility? = nil, statements: [SQLQuery]) {
        self.init(name, group: group, declared: compatibility, queries: statements, body: nil)
    }

    private init(
        _ name: String, group: String, declared: Compatibility?, queries: [SQLQuery]?,
        body: (@Sendable (any SQLConnection) throws -> Void)?
    ) {
        self.name = name
        self.group = group
        declaredCompatibility = declared
        self.queries = queries
        self.body = body
    }

    /// The declared compatibility. Without a declaration, it is `compatible` only if there are statements, and each of them adds
    /// a table, a view, a non-unique index or an optional column, or concerns only a table that this migration has created.
    public var compatibility: Compatibility {
        declaredCompatibility ?? (script?.isAdditive == true ? .compatible : .breaking)
    }

    /// The hash of the statements without their spacing, comments, letter case and bound values. Nil for a closure.
    package var checksum: String? { script?.checksum }
    package var label: String { "\(group)/\(name)" }
    /// The statements that PostgreSQL runs outside a transaction. Empty for any other migration.
    package var concurrentIndexes: [ConcurrentIndex] { script?.concurrentIndexes ?? [] }

    var script: MigrationScript? {
        guard let queries else { return nil }
        return analysis.withLock { known in
            let script: MigrationScript = known ?? MigrationScript(queries)
            known = script
            return script
        }
    }

    /// Runs the migration within a transaction, and returns the statements by which it has changed the schema.
    ///
    /// - Returns: nil if it has changed nothing, because the earlier migrations must be committed first.
    func run(on connection: any SQLConnection) throws -> [String]? {
        let engine: (any MigrationEngine)? = connection.engineForMigrations
        func runStatements() throws -> [String] {
            let recorder = MigrationConnection(connection, engine: engine)
            try body?(recorder)
            for query in script?.queries ?? [] { _ = try recorder.execute(query) }
            return recorder.statements
        }
        guard let engine else { return try runStatements() }
        return try engine.runMigration(runStatements)
    }
}

/// A connection that remembers which migrations it has found applied, because a lookup costs it a round trip.
package protocol SQLMigrationCache {
    func isApplied(_ migration: SQLMigration, lookUp: () throws -> Bool) throws -> Bool
}

extension SQLMigration {
    /// Returns whether a database that has been migrated has this migration.
    ///
    /// A false result is cached only within a transaction, so all processes see the migration from the same commit on.
    package func isApplied(in connection: any SQLConnection) throws -> Bool {
        func lookUp() throws -> Bool {
            try !connection.query(#"SELECT 1 FROM apus_migrations WHERE "group" = \#(group) AND name = \#(name)"#)
                .isEmpty
        }
        guard let cache = connection as? any SQLMigrationCache else { return try lookUp() }
        return try cache.isApplied(self, lookUp: lookUp)
    }
}
