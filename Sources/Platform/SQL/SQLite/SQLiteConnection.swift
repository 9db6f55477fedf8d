import ApusPrimitives
import GRDB

/// The connection handed to one body; useless once the body ended.
final class SQLiteConnection: SQLConnection {
    private var database: Database?
    /// What the first failed statement threw: a body that swallowed it is rolled back all the same.
    private(set) var failure: SQLError?

    private let texts: SQLiteKeptTexts

    init(_ database: Database, texts: SQLiteKeptTexts) {
        self.texts = texts
        self.database = database
    }

    func end() {
        database = nil
    }

    func query(_ query: SQLQuery) throws -> [SQLRow] {
        try run(query) { statement, _, _ in try statement.rows(query.bindings) }
    }

    func execute(_ query: SQLQuery) throws -> Int {
        try run(query) { statement, word, database in
            try statement.run(query.bindings)
            // SQLite leaves the count of the statement before it when nothing can have changed.
            return statement.isReadonly || word.isSchemaChange ? 0 : database.changesCount
        }
    }

    private func run<T>(_ query: SQLQuery, _ body: (Statement, FirstWord, Database) throws -> T) throws -> T {
        guard let database else { throw SQLError.usedTooLate }
        let word = try query.admit(afterFailure: failure != nil)
        let sql = query.sql
        do {
            let isKept = query.isReusable || texts.admits(sql)
            return try body(
                isKept ? database.cachedStatement(sql: sql) : database.makeStatement(sql: sql), word, database)
        } catch let error as DatabaseError {
            let error = SQLError(sqlite: error, sql: query.sql)
            failure = error
            throw error
        }
    }
}

/// Which statements stay prepared although they were put together at run time. Those written down in the program always do.
struct SQLiteKeptTexts: Sendable {
    static let maxCount = 256
    static let maxBytes = 1024

    private let texts = Locked<Set<String>>([])

    func admits(_ sql: String) -> Bool {
        // Beyond ASCII, texts can be equal as strings and differ for SQLite.
        guard sql.utf8.count <= Self.maxBytes, sql.utf8.allSatisfy({ $0 < 0x80 }) else { return false }
        return texts.withLock { $0.contains(sql) || $0.count < Self.maxCount && $0.insert(sql).inserted }
    }
}
