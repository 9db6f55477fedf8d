import ApusPrimitives
import GRDB

/// The connection that is passed to one body. It is invalid after the body ends.
final class SQLiteConnection: SQLConnection, SQLSavepoints, SQLMigrationCache, MigratingConnection {
    private var database: Database?
    /// The error of the first failed statement. The transaction rolls back even if the body catches it.
    private(set) var failure: SQLError?

    private let texts: SQLiteKeptTexts
    private let maxResultBytes: Int
    private let audit: SQLiteNumberAudit
    /// The result of the last look-up of a migration, until a statement may have changed it.
    private var knownMigration: (label: String, isApplied: Bool)?

    init(_ database: Database, texts: SQLiteKeptTexts, maxResultBytes: Int) {
        self.texts = texts
        audit = SQLiteNumberAudit(schema: texts.schema)
        self.maxResultBytes = maxResultBytes
        self.database = database
    }

    func end() {
        database = nil
    }

    func query(_ query: SQLQuery) throws -> [SQLRow] {
        guard query.purpose == .columns, let database, failure == nil else { return try rows(of: query) }
        return try texts.schema.listing(of: query.bindings[0], in: database) { try rows(of: query) }
    }

    private func rows(of query: SQLQuery) throws -> [SQLRow] {
        var size = SQLResultSize()
        return try run(query) { statement, _, _ in try statement.rows(of: query, size: &size, limit: maxResultBytes) }
    }

    func execute(_ query: SQLQuery) throws -> Int {
        try run(query) { statement, word, database in
            try statement.run(query.bindings)
            // After a statement that cannot change rows, SQLite still reports the count of the previous one.
            return statement.isReadonly || word.isSchemaChange ? 0 : database.changesCount
        }
    }

    func query(each queries: [SQLQuery]) throws -> [[SQLRow]] {
        var results: [[SQLRow]] = []
        results.reserveCapacity(queries.count)
        var size = SQLResultSize()
        try run(each: queries) { statement, query, columns in
            let rows = try statement.rows(of: query, columns: columns, size: &size, limit: maxResultBytes)
            columns = rows.first?.columns ?? columns
            results.append(rows)
        }
        return results
    }

    func execute(each queries: [SQLQuery]) throws {
        try run(each: queries) { statement, query, _ in try statement.run(query.bindings) }
    }

    /// Returns for each statement whether it has changed a row. `RETURNING` would set up a temporary table for each.
    func changes(each queries: [SQLQuery]) throws -> [Bool] {
        var results: [Bool] = []
        results.reserveCapacity(queries.count)
        try run(each: queries) { statement, query, _ in
            try statement.run(query.bindings)
            results.append(database?.changesCount != 0)
        }
        return results
    }

    func runShared(_ bodies: () throws -> Void) throws { try bodies() }

    func executeLater(_ query: SQLQuery) throws { _ = try execute(query) }

    func inSavepoint(_ body: () throws -> Void) throws -> (any Error)? {
        guard let database else { throw SQLError.usedTooLate }
        if let failure { throw failure }
        let reason: (any Error)? = try database.inOwnSavepoint {
            do { try body() } catch { return error }
            return failure
        }
        // Throw only after releasing the savepoint, or the rollback of an enclosing one would stop at this one.
        if let failure, !failure.isAboutStatement { throw failure }
        failure = nil
        return reason
    }

    func isApplied(_ migration: SQLMigration, lookUp: () throws -> Bool) throws -> Bool {
        if let knownMigration, knownMigration.label == migration.label { return knownMigration.isApplied }
        let isApplied: Bool = try lookUp()
        knownMigration = (migration.label, isApplied)
        return isApplied
    }

    var migrationEngine: (any MigrationEngine)? { database.map { SQLiteMigrationEngine($0, self) } }

    /// Prepares a statement once for consecutive queries with the same text. `body` may cache its column names.
    private func run(each queries: [SQLQuery], _ body: (Statement, SQLQuery, inout [String]?) throws -> Void) throws {
        var rest = queries[...]
        while let first = rest.first {
            try run(first, among: queries) { statement, _, _ in
                var columns: [String]?
                while let query = rest.first, query.hasText(of: first) {
                    try query.validate()
                    try body(statement, query, &columns)
                    rest.removeFirst()
                }
            }
        }
    }

    /// - Parameter others: the queries whose values `body` may bind instead.
    private func run<T>(
        _ query: SQLQuery, among others: [SQLQuery] = [], _ body: (Statement, FirstWord, Database) throws -> T
    ) throws -> T {
        guard let database else { throw SQLError.usedTooLate }
        let word = try query.admit(afterFailure: failure != nil)
        let sql = query.sql
        if word.isSchemaChange {
            knownMigration = nil
            texts.schema.clear()
        }
        do {
            let isKept = query.isReusable || texts.admits(sql)
            // Other programs must be able to use the schema, so it never gets a function of Apus.
            let text: String =
                word.isSchemaChange
                ? try SQLiteIdentity.translate(sql) : try texts.schema.exactText(of: sql, isKept: isKept, in: database)
            let statement: Statement =
                try isKept ? database.cachedStatement(sql: text) : database.makeStatement(sql: text)
            let result: T = try audit.around { try body(statement, word, database) }
            try audit.checkWrites {
                try texts.schema.columns(of: $0, in: database)
            } isCopied: { value in
                ([query] + others).contains { $0.bindsUntyped(value) }
            }
            return result
        } catch let error as DatabaseError {
            var error = SQLError(sqlite: error, sql: query.sql)
            error.isProgramError = error.code == .notNullViolation && !([query] + others).contains(where: \.bindsNull)
            failure = error
            throw error
        } catch var error as SQLError where error.code == .resultTooLarge || error.code == .invalidValue {
            error.sql = sql
            failure = error
            throw error
        }
    }
}

extension Database {
    /// Undoes the writes of `attempt` if it returns an error, and returns that.
    ///
    /// - Throws: if the transaction as a whole is lost.
    func inOwnSavepoint(_ attempt: () throws -> (any Error)?) throws -> (any Error)? {
        try cachedStatement(sql: "SAVEPOINT apus").run()
        let error: (any Error)? = try attempt()
        // A full disk or a failed read makes SQLite roll back everything by itself.
        guard isInsideTransaction else { throw error ?? SQLError(.unknown, "the transaction was lost") }
        if error != nil { try cachedStatement(sql: "ROLLBACK TO apus").run() }
        try cachedStatement(sql: "RELEASE apus").run()
        return error
    }
}

/// Decides which statements built at run time stay prepared. Literal statements always do.
struct SQLiteKeptTexts: Sendable {
    static let maxCount = 256
    static let maxBytes = 1024

    /// It keeps the rewritten texts of those statements.
    let schema = SQLiteSchemaCache()
    private let texts = Locked<Set<String>>([])

    func admits(_ sql: String) -> Bool {
        // Beyond ASCII, texts can be equal as strings and differ for SQLite.
        guard sql.utf8.count <= Self.maxBytes, sql.utf8.allSatisfy({ $0 < 0x80 }) else { return false }
        return texts.withLock { $0.contains(sql) || $0.count < Self.maxCount && $0.insert(sql).inserted }
    }
}
