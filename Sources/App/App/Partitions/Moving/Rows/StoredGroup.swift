import ApusPlacement

/// Those of some `PartitionedTables` that one database has, under the names in its catalog.
///
/// Each statement is for one ID, so its text and plan never vary. PostgreSQL gets many as one statement over arrays.
struct StoredGroup: Sendable {
    struct Table: Sendable {
        let name: String
        let id: String
        var columns: [String]
    }

    /// The keys to which the rows of an ID belong.
    enum Owner: Sendable, Hashable {
        case slot(Int)
        case everybody

        func isAmong(_ slots: Set<Int>) -> Bool {
            if case .slot(let slot) = self { slots.contains(slot) } else { false }
        }
    }

    /// The rows of one ID, for each table.
    typealias Rows = [[[SQLValue]]]

    /// The number of IDs in a page, which bounds the time for which other writers wait.
    static let pageSize: Int = 400

    let declared: PartitionedTables
    var tables: [Table]
    private let keyColumn: String?
    private let isOnServer: Bool

    var name: String { declared.tables[0].name }
    var hasParent: Bool { if case .parent = declared.key { true } else { false } }
    var isKeyed: Bool { hasParent || keyColumn != nil }
    private var isIDTheKey: Bool { keyColumn == tables[0].id }

    /// Returns the groups whose first table exists, in the order of their declaration.
    static func all(in stored: StoredDatabase, _ connection: any SQLConnection) throws -> [StoredGroup] {
        guard let groups = stored.schema.partitioning?.tables, !groups.isEmpty else { return [] }
        guard try stored.residence(connection)?.state ?? .live == .live else {
            throw SQLError(.unavailable, "the data has moved away from \(stored)")
        }
        let existing: [StoredTable] = try StoredTable.all(in: stored, connection)
        func column(_ name: String, of table: StoredTable) throws -> String {
            guard let column = table.columns.first(named: name, by: \.name) else {
                throw AppError("the partitioned table \(table.name) of \(stored.schema.name) has no column \(name)")
            }
            return column.name
        }
        return try groups.compactMap { group in
            guard let first = existing.first(named: group.tables[0].name, by: \.name) else { return nil }
            let tables: [Table] = try group.tables.compactMap { name, id in
                try existing.first(named: name, by: \.name).map {
                    Table(name: $0.name, id: try column(id, of: $0), columns: $0.columns.map(\.name))
                }
            }
            let key: String? = if case .column(let name) = group.key { try column(name, of: first) } else { nil }
            return StoredGroup(declared: group, tables: tables, keyColumn: key, isOnServer: stored.isOnServer)
        }
    }

    /// Returns a page of IDs in ascending order. Only the last page has fewer than `pageSize`.
    func ids(after last: RowID?, _ connection: any SQLConnection) throws -> [RowID] {
        let limit: SQLQuery = "ORDER BY 1 LIMIT \(verbatim: String(Self.pageSize))"
        let condition: SQLQuery = last.map { "> \($0.value)" } ?? "IS NOT NULL"
        let pages: [SQLQuery] = tables.prefix(isIDTheKey ? tables.count : 1).map {
            """
            SELECT * FROM (
                SELECT DISTINCT \(quoted: $0.id) FROM \(quoted: $0.name) WHERE \(quoted: $0.id) \(condition) \(limit)) AS page
            """
        }
        let union: SQLQuery = pages.dropFirst().reduce(pages[0]) { "\($0) UNION \($1)" }
        return try connection.query("\(union) \(limit)").map { try RowID($0.values[0], in: name) }
    }

    /// Returns the owner of each ID that may have rows. It is `everybody` in a group without a key column.
    func owners(of ids: [RowID], _ connection: any SQLConnection) throws -> [RowID: Owner] {
        func owner(of key: RowID) -> Owner { .slot(PartitionRoute.slot(of: key.description)) }
        if isIDTheKey { return Dictionary(uniqueKeysWithValues: ids.map { ($0, owner(of: $0)) }) }
        let key: SQLQuery = keyColumn.map { "\(quoted: $0)" } ?? "NULL"
        let results: [[SQLRow]] = try connection.query(each: Self.statements("SELECT \(key)", on: tables[0], for: ids))
        var owners: [RowID: Owner] = [:]
        for (id, rows) in zip(ids, results) where !rows.isEmpty {
            let keys: [RowID] = try rows.filter { $0.values[0] != .null }.map { try RowID($0.values[0], in: name) }
            guard keys.allSatisfy({ $0 == keys[0] }) else {
                throw AppError("several partition keys have the ID \(id.description.debugDescription) in \(name)")
            }
            owners[id] = keys.first.map(owner) ?? .everybody
        }
        return owners
    }

    func rows(of ids: [RowID], _ connection: any SQLConnection) throws -> [Rows] {
        let results: [[SQLRow]] = try connection.query(
            each: tables.flatMap { Self.statements("SELECT \(quoted: $0.columns)", on: $0, for: ids) })
        return ids.indices.map { index in tables.indices.map { results[$0 * ids.count + index].map(\.values) } }
    }

    func delete(_ ids: [RowID], _ connection: any SQLConnection) throws {
        guard !ids.isEmpty else { return }
        try declared.beforeDelete?(ids.map(\.value), connection)
        try connection.execute(each: tables.reversed().flatMap { Self.statements("DELETE", on: $0, for: ids) })
    }

    func insert(_ rows: [Rows], ignoringDuplicates: Bool = false, _ connection: any SQLConnection) throws {
        let overriding: SQLQuery = isOnServer ? "OVERRIDING SYSTEM VALUE" : ""
        let tail: SQLQuery = ignoringDuplicates ? " ON CONFLICT DO NOTHING" : ""
        for (index, table) in tables.enumerated() {
            let head: SQLQuery = "INSERT INTO \(quoted: table.name) (\(quoted: table.columns)) \(overriding) VALUES ("
            try connection.execute(each: rows.flatMap { $0[index] }) { "\(head)\(list: $0))\(tail)" }
        }
    }

    private static func statements(_ verb: SQLQuery, on table: Table, for ids: [RowID]) -> [SQLQuery] {
        let head: SQLQuery = "\(verb) FROM \(quoted: table.name) WHERE \(quoted: table.id) = "
        return ids.map { "\(head)\($0.value)" }
    }
}

extension Array {
    /// Finds a table or column. PostgreSQL folds unquoted names to lowercase, and SQLite keeps their case.
    func first(named wanted: String, by name: (Element) -> String) -> Element? {
        first { name($0) == wanted } ?? first { name($0).lowercased() == wanted.lowercased() }
    }
}
