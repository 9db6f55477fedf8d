import ApusPrimitives
import Foundation
import GRDB

/// The declared types of an application's columns, which SQLite itself ignores, and the statements that depend on them.
struct SQLiteSchemaCache: Sendable {
    struct Column: Sendable {
        let name: String
        let isInteger: Bool
        let isDecimal: Bool
        /// Whether it is generated whenever it is read.
        let isVirtual: Bool
        /// Whether it is declared as any kind of number, or as a Boolean.
        let isNumber: Bool
    }

    private struct Schema {
        let version: Int64
        var tables: [String: [Column]] = [:]
        /// The uppercase names of the decimal columns, and of their types.
        var decimalWords: Set<String> = Set(SQLiteSchemaCache.decimalTypes)

        func exactText(of sql: String) -> String {
            // This search is much faster than splitting the statement.
            let uppercase: String = sql.uppercased()
            guard decimalWords.contains(where: { strstr(uppercase, $0) != nil }) else { return sql }
            let tokens: [SQLToken] = SQLToken.split(sql)
            let words = Set<String>(tokens.map { $0.word.filter { $0 != "\"" } })
            guard !words.isDisjoint(with: decimalWords) else { return sql }
            let columns: [Column] = tables.filter { words.contains($0.key.uppercased()) }.flatMap(\.value)
            // Another table of the statement may have an integer of the same name.
            let decimals = Set<String>(columns.filter(\.isDecimal).map { $0.name.uppercased() })
                .subtracting(columns.filter { !$0.isDecimal }.map { $0.name.uppercased() })
            return ArithmeticRewrite.text(of: tokens, columns: decimals)
        }
    }

    private struct State {
        var schema: Schema?
        /// It has only the statements that stay prepared, so it is bounded as they are.
        var exactTexts: [String: String] = [:]
        /// The results from which `SQLTable` is made. It has only tables that exist.
        var listings: [SQLValue: [SQLRow]] = [:]
    }

    static let decimalTypes: [String] = ["NUMERIC", "DECIMAL"]
    private static let integerTypes: Set<String> = [
        "INT", "INTEGER", "BIGINT", "SMALLINT", "TINYINT", "MEDIUMINT", "INT2", "INT4", "INT8", "SERIAL", "BIGSERIAL",
    ]

    private static let otherNumberTypes: Set<String> = [
        "REAL", "DOUBLE", "FLOAT", "FLOAT4", "FLOAT8", "BOOL", "BOOLEAN",
    ]

    private let state: Locked<State> = Locked(State())

    /// Returns the number of fractional digits in a type such as `NUMERIC(12, 2)`.
    static func scale(ofType type: String) -> Int? {
        guard let comma = type.firstIndex(of: ","), decimalTypes.contains(name(ofType: type)) else { return nil }
        return Int(type[comma...].filter(\.isNumber))
    }

    /// A change that is rolled back gives its version number to the next one, so the number alone cannot be trusted.
    func clear() { state.withLock { $0 = State() } }

    func columns(of table: String, in database: Database) throws -> [Column] {
        try schema(of: database).tables[table] ?? []
    }

    /// Returns the result of `read`, which it calls once for each table and version of the schema.
    func listing(of table: SQLValue, in database: Database, read: () throws -> [SQLRow]) throws -> [SQLRow] {
        let version: Int64 = try schema(of: database).version
        if let known = state.withLock({ $0.schema?.version == version ? $0.listings[table] : nil }) { return known }
        let rows: [SQLRow] = try read()
        state.withLock { if $0.schema?.version == version, !rows.isEmpty { $0.listings[table] = rows } }
        return rows
    }

    /// Returns the columns as they were last read, or nil. It runs no statement, so a hook may call it.
    func lastKnownColumns(of table: String) -> [Column]? { state.withLock { $0.schema?.tables[table] } }

    /// Returns the statement with exact arithmetic if it names a decimal column or type, and otherwise unchanged.
    func exactText(of sql: String, isKept: Bool, in database: Database) throws -> String {
        guard sql.withCString({ strpbrk($0, "+-*/") != nil }) else { return sql }
        if isKept, let known = state.withLock({ $0.exactTexts[sql] }) { return known }
        let text: String = try schema(of: database).exactText(of: sql)
        if isKept { state.withLock { $0.exactTexts[sql] = text } }
        return text
    }

    private func schema(of database: Database) throws -> Schema {
        let version: Int64 = try rows(of: "PRAGMA schema_version", in: database).first?.decode(at: 0) ?? 0
        if let known = state.withLock({ $0.schema }), known.version == version { return known }
        var schema = Schema(version: version)
        let columns: SQLQuery = """
            SELECT owner.name, info.name, info.type, info.hidden = 2
            FROM sqlite_master AS owner, pragma_table_xinfo(owner.name) AS info
            WHERE owner.type = 'table' AND owner.rootpage > 0 AND owner.name NOT GLOB 'apus_*' ORDER BY info.cid
            """
        for row in try rows(of: columns, in: database) {
            let type: String = Self.name(ofType: try row.decode(at: 2))
            let isInteger: Bool = Self.integerTypes.contains(type)
            let isDecimal: Bool = Self.decimalTypes.contains(type)
            let column = Column(
                name: try row.decode(at: 1), isInteger: isInteger, isDecimal: isDecimal,
                isVirtual: try row.decode(at: 3),
                isNumber: isInteger || isDecimal || Self.otherNumberTypes.contains(type))
            schema.tables[try row.decode(at: 0), default: []].append(column)
            if column.isDecimal { schema.decimalWords.insert(column.name.uppercased()) }
        }
        state.withLock { [schema] in $0 = State(schema: schema) }
        return schema
    }

    private func rows(of query: SQLQuery, in database: Database) throws -> [SQLRow] {
        var size = SQLResultSize()
        return try database.cachedStatement(sql: query.sql).rows(of: query, size: &size, limit: .max)
    }

    private static func name(ofType type: String) -> String { type.prefix { $0.isLetter || $0.isNumber }.uppercased() }
}
