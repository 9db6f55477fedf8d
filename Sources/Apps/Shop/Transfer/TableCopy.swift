import ApusSQL

/// Copies the tables of one service between any two engines, and reads every row back.
struct TableCopy: Sendable {
    private struct Table: Sendable {
        let name: String
        let columns: [String]
        let key: [String]

        func page(after last: SQLRow?) -> SQLQuery {
            let start = key.compactMap { last?[$0] }
            let condition: SQLQuery = last == nil ? "" : "WHERE (\(names: key)) > (\(list: start))"
            return "SELECT \(names: columns) FROM \(raw: name) \(condition) ORDER BY \(names: key) LIMIT \(pageRows)"
        }
    }

    static let pageRows = 5_000
    private static let versionQuery: SQLQuery = #"SELECT "group", name FROM apus_migrations ORDER BY 1, position"#

    private let part: ShopPart
    private let migrations: [SQLMigration]
    /// In the order of their creation: each after those that it refers to.
    private let tables: [Table]
    private let version: [SQLRow]

    var tableNames: [String] { tables.map(\.name) }

    /// Learns the tables from the migrations themselves, so that a new one cannot be forgotten.
    ///
    /// - Parameter source: the copy gets the version of its schema, which may be an earlier one.
    init(of part: ShopPart, in source: any SQLDatabase) async throws {
        let applied = try await source.query(Self.versionQuery).map(\.values)
        migrations = (part.migrations + part.formatMigrations + OrderShards.migrations + part.siteMigrations).filter {
            applied.contains([.text($0.group), .text($0.name)])
        }
        let model = try SQLiteDatabase.inMemory()
        defer { model.close() }
        try await model.migrate(migrations)
        self.part = part
        version = try await model.query(Self.versionQuery)
        tables = try await model.read { connection in
            func names(_ query: SQLQuery) throws -> [String] {
                try connection.query(query).map { try $0.decode(at: 0) }
            }
            return try names(
                "SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'apus_migrations' ORDER BY rowid"
            ).map {
                Table(
                    name: $0, columns: try names("SELECT name FROM pragma_table_info(\($0)) ORDER BY cid"),
                    key: try names("SELECT name FROM pragma_table_info(\($0)) WHERE pk > 0 ORDER BY pk"))
            }
        }
    }

    /// With another version, columns would be left behind.
    func checkVersion(of source: any SQLDatabase) async throws {
        guard try await source.query(Self.versionQuery) == version else {
            throw DataFailure("the schema of \(part) is that of another version; use the `shop` that last ran on it")
        }
    }

    /// Replaces what `target` has.
    ///
    /// - Returns: the number of rows.
    func run(from source: any SQLDatabase, to target: HeldTransaction) async throws -> Int {
        try await checkVersion(of: source)
        try await target.migrate(migrations)
        for table in tables.reversed() { try await target.execute("DELETE FROM \(raw: table.name)") }
        var count = 0
        for table in tables {
            do {
                count += try await copy(table, from: source, to: target)
            } catch let error as SQLError {
                throw SQLError(error.code, "table \(table.name) of \(part): \(error.message)")
            }
        }
        return count
    }

    private func copy(_ table: Table, from source: any SQLDatabase, to target: HeldTransaction) async throws -> Int {
        var (query, count) = (table.page(after: nil), 0)
        var rows = try await source.query(query)
        while let last = rows.last {
            let following = table.page(after: last)
            async let next = source.query(following)
            let found = try await target.transaction { [rows, query] connection in
                try connection.insert(rows.map(\.values), into: table.name, columns: table.columns)
                return try connection.query(query)
            }
            if let wrong = rows.indices.first(where: { $0 >= found.count || found[$0].values != rows[$0].values }) {
                throw SQLError(.corrupt, "row \(count + wrong + 1), in the order of the key, differs in the copy")
            }
            count += rows.count
            (query, rows) = (following, try await next)
        }
        for side in [source, target] {
            guard try await side.query("SELECT COUNT(*) FROM \(raw: table.name)")[0].decode(at: 0) == count else {
                throw SQLError(.corrupt, "it has other rows than the \(count) that were copied")
            }
        }
        return count
    }
}
