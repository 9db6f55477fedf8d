/// Describes a SQLite database as SQL, which does not depend on the release of Apus or of SQLite that reads it.
enum DatabaseDump {
    /// A virtual table creates and fills its shadow tables by itself.
    private static let objects: SQLQuery = """
        SELECT type, name, sql FROM sqlite_master
        WHERE sql IS NOT NULL AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
        ORDER BY name <> 'sqlite_sequence', rowid
        """

    /// Returns the statements that create the database as the connection sees it. They need deferred foreign keys.
    static func statements(_ connection: any SQLConnection) throws -> [String] {
        var schema: [String] = []
        var rows: [String] = []
        // Triggers come last, so that they do not fire for the rows.
        var triggers: [String] = []
        for object in try connection.query(objects) {
            let type: String = try object.decode(at: 0)
            let name: String = try object.decode(at: 1)
            let sql: String = try object.decode(at: 2)
            let isBuiltIn: Bool = name.hasPrefix("sqlite_")
            if type == "trigger" { triggers.append(sql) } else if !isBuiltIn { schema.append(sql) }
            if type == "table", !isBuiltIn || name == "sqlite_sequence" {
                rows += try insertion(into: name, connection)
            }
        }
        return schema + rows + triggers
    }

    /// Returns a database in memory with the application's rows from all partitions. Rows that all have are there once.
    static func union(of partitions: [any SQLDatabase]) async throws -> SQLiteDatabase {
        var all: [String] = []
        for partition in partitions {
            for statement in try await partition.read({ try statements($0) }) {
                let filled: Substring? = table(of: statement)
                let own: String = filled == nil ? statement : "INSERT OR IGNORE" + statement.dropFirst("INSERT".count)
                let isPlatform: Bool = (filled ?? statement[...]).contains("apus_") || filled == "sqlite_sequence"
                if !isPlatform, !own.hasPrefix("CREATE TRIGGER"), !all.contains(own) { all.append(own) }
            }
        }
        let union: SQLiteDatabase = try SQLiteDatabase.inMemory()
        try await load(all, into: union)
        return union
    }

    static func load(_ statements: [String], into database: SQLiteDatabase) async throws {
        try await database.transaction { connection in
            try connection.execute("PRAGMA defer_foreign_keys = ON")
            for statement in statements { try connection.execute(SQLQuery(stringLiteral: statement)) }
        }
    }

    static func table(of statement: String) -> Substring? {
        statement.hasPrefix("INSERT") ? statement.drop { $0 != "\"" }.dropFirst().prefix { $0 != "\"" } : nil
    }

    /// Returns one statement for all rows of a table, or none if it is empty.
    private static func insertion(into table: String, _ connection: any SQLConnection) throws -> [String] {
        let source: String = "FROM \(quoted(table)) NOT INDEXED"
        guard try !connection.query(SQLQuery(stringLiteral: "SELECT 1 \(source) LIMIT 1")).isEmpty else { return [] }
        let columns: [String] = try connection.query("SELECT name FROM pragma_table_info(\(table))", as: String.self)
            .map(quoted)
        let literals: String = columns.map { "quote(\($0))" }.joined(separator: " || ',' || ")
        let selection = SQLQuery(stringLiteral: "SELECT \(literals) \(source)")
        let rows: [String] = try connection.query(selection, as: String.self)
        return [
            "INSERT INTO \(quoted(table)) (\(columns.joined(separator: ","))) VALUES (\(rows.joined(separator: "),(")))"
        ]
    }

    private static func quoted(_ name: String) -> String { "\"\(name.replacing("\"", with: "\"\""))\"" }
}
