/// The tables of one `PartitionedTables` group that exist in a database, under the names in its catalog.
///
/// Each statement is for one ID, so its text and plan never vary. PostgreSQL gets many as one statement over arrays.
struct StoredGroup: Sendable {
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

    /// A key's new partition must reject the stale fencing tokens that its former one would have rejected.
    static let fences: PartitionedTables = {
        var group = PartitionedTables("apus_fences", id: "name", key: .everywhere)
        group.conflictClause =
            "ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE apus_fences.token < excluded.token"
        return group
    }()

    let declared: PartitionedTables
    var tables: [MovedTable]
    /// A single row, or a single ID of a group that is not divisible, may exceed it.
    let maxPageBytes: Int
    let keyColumn: String?

    var name: String { declared.tables[0].name }
    var hasParent: Bool { if case .parent = declared.key { true } else { false } }
    var isKeyed: Bool { hasParent || keyColumn != nil }
    var isIDTheKey: Bool { keyColumn == tables[0].id }
    /// Whether the rows of an ID may be copied and deleted in several transactions.
    var isDivisible: Bool { isIDTheKey && declared.afterInsert == nil && declared.beforeDelete == nil }
    var isOnServer: Bool { tables[0].isOnServer }

    /// Whether a table refers to itself or to a later one, so that no order of single rows need satisfy the foreign keys.
    var hasCycles: Bool { cyclicCount > 0 }

    /// The number of tables up to the last one that such a reference leads to.
    private var cyclicCount: Int {
        tables.enumerated().flatMap { index, table in table.references.compactMap(\.parentIndex).filter { $0 >= index }
        }
        .max().map { $0 + 1 } ?? 0
    }

    /// Returns the groups whose first table exists, in the order of their declaration.
    static func all(in stored: StoredDatabase, _ connection: any SQLConnection) throws -> [StoredGroup] {
        guard let partitioning = stored.schema.partitioning, !partitioning.tables.isEmpty else { return [] }
        guard try stored.residence(connection)?.state ?? .live == .live else {
            throw SQLError(.unavailable, "the data has moved away from \(stored)")
        }
        let catalog = try MovedTable.Catalog(of: stored, connection)
        return try (partitioning.tables + [fences]).compactMap { group in
            let found: [MovedTable?] = try group.tables.map { try catalog.table($0.name, id: $0.id) }
            guard let first = found[0] else { return nil }
            var tables: [MovedTable] = found.compactMap { $0 }
            let names: [String] = tables.map(\.name)
            for index in tables.indices {
                for (number, reference) in tables[index].references.enumerated() {
                    tables[index].references[number].parentIndex =
                        Array(names.indices).first(named: reference.parent) { names[$0] }
                }
            }
            let key: String? =
                if case .column(let name) = group.key { try catalog.column(name, of: first.name) } else { nil }
            return StoredGroup(declared: group, tables: tables, maxPageBytes: partitioning.maxPageBytes, keyColumn: key)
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
        return try connection.query("\(SQLQuery(joining: pages, with: " UNION ")) \(limit)").map {
            try RowID($0.values[0], in: name)
        }
    }

    /// Returns the owner of each ID that may have rows. It is `everybody` in a group without a key column.
    func owners(of ids: [RowID], _ connection: any SQLConnection) throws -> [RowID: Owner] {
        if isIDTheKey { return Dictionary(uniqueKeysWithValues: ids.map { ($0, .slot($0.slot)) }) }
        let key: SQLQuery = keyColumn.map { "\(quoted: $0)" } ?? "NULL"
        let results: [[SQLRow]] = try connection.query(each: Self.statements("SELECT \(key)", on: tables[0], for: ids))
        var owners: [RowID: Owner] = [:]
        for (id, rows) in zip(ids, results) where !rows.isEmpty {
            let keys: [RowID] = try rows.filter { $0.values[0] != .null }.map { try RowID($0.values[0], in: name) }
            guard keys.allSatisfy({ $0 == keys[0] }) else {
                throw AppError("several partition keys have the ID \(id.description.debugDescription) in \(name)")
            }
            owners[id] = keys.first.map { .slot($0.slot) } ?? .everybody
        }
        return owners
    }

    /// Is like `owners`, but knows the slots of the copies that a move has made in a group with a parent.
    func holders(of ids: [RowID], _ connection: any SQLConnection) throws -> [RowID: Owner] {
        var holders: [RowID: Owner] = try owners(of: ids, connection)
        guard hasParent else { return holders }
        let present: [RowID] = Array(holders.keys)
        let copies: [[SQLRow]] = try connection.query(each: present) {
            "SELECT slot FROM apus_partition_copies WHERE id = \($0) AND name = \(name)"
        }
        for (id, rows) in zip(present, copies) where !rows.isEmpty { holders[id] = .slot(try rows[0].decode(at: 0)) }
        return holders
    }

    /// Reads the rows in the form in which `target` stores them.
    func rows(of ids: [RowID], for target: StoredGroup, _ connection: any SQLConnection) throws -> [Rows] {
        let statements: [SQLQuery] = zip(tables, target.tables).flatMap { table, other in
            // Applications on SQLite may rely on the order of insertion.
            let order: SQLQuery = isOnServer ? "" : " ORDER BY \(quoted: table.position)"
            return Self.statements("SELECT \(table.selection(for: other))", on: table, for: ids, ending: order)
        }
        // The page was measured, and exceeds `maxPageBytes` only with rows that cannot be divided.
        let results: [[SQLRow]] = try connection.query(each: statements, \.withoutResultLimit)
        return try ids.indices.map { index in
            try tables.indices.map { try tables[$0].adapting(results[$0 * ids.count + index], for: target.tables[$0]) }
        }
    }

    /// Deletes all rows of the IDs. Call it within `PartitionRows.Component.write`.
    func delete(_ ids: [RowID], _ connection: any SQLConnection) throws {
        guard !ids.isEmpty else { return }
        try declared.beforeDelete?(ids.map(\.value), connection)
        if hasParent {
            try connection.execute(each: ids) {
                "DELETE FROM apus_partition_copies WHERE id = \($0) AND name = \(name)"
            }
        }
        guard isOnServer, hasCycles else {
            return try connection.execute(
                each: tables.reversed().flatMap { Self.statements("DELETE", on: $0, for: ids) })
        }
        try connection.execute(each: ids) { id in
            Self.together(tables.flatMap { Self.statements("DELETE", on: $0, for: [id]) })
        }
    }

    /// Deletes the keyed rows that the migrations have written to a new partition. The first partition has them already.
    static func deleteSeeds(in stored: StoredDatabase, _ connection: any SQLConnection) throws {
        let groups: [StoredGroup] = try all(in: stored, connection).filter(\.isKeyed)
        let statements: [SQLQuery] = groups.flatMap(\.tables).reversed().map { "DELETE FROM \(quoted: $0.name)" }
        guard !statements.isEmpty else { return }
        try TriggerSuspension.run(on: groups, connection) {
            try connection.execute(each: stored.isOnServer ? [together(statements)] : statements)
        }
    }

    /// Inserts rows whose parents exist or are among them. Call it within `PartitionRows.Component.write`.
    func insert(_ rows: [Rows], merging: Bool = false, _ connection: any SQLConnection) throws {
        let tail: SQLQuery = merging ? declared.conflictClause : ""
        var joint: [SQLQuery] = []
        var single: [SQLQuery] = []
        for (index, table) in tables.enumerated() {
            let own: [[SQLValue]] = rows.flatMap { $0[index] }
            if isOnServer, index < cyclicCount, !own.isEmpty {
                joint.append("\(table.arrayInsertion(of: own)) \(tail)")
            } else {
                single += table.insertions(of: own, ending: tail)
            }
        }
        try connection.execute(each: (joint.isEmpty ? [] : [Self.together(joint)]) + single)
    }

    /// PostgreSQL checks foreign keys at the end of a statement, even those that cannot be deferred.
    private static func together(_ statements: [SQLQuery]) -> SQLQuery {
        let parts: [SQLQuery] = statements.enumerated().map { "\(raw: "apus_\($0)") AS (\($1))" }
        return "WITH \(SQLQuery(joining: parts, with: ", ")) SELECT 1"
    }

    private static func statements(_ verb: SQLQuery, on table: MovedTable, for ids: [RowID], ending tail: SQLQuery = "")
        -> [SQLQuery]
    {
        let head: SQLQuery = "\(verb) FROM \(quoted: table.name) WHERE \(quoted: table.id) = "
        return ids.map { "\(head)\($0.value)\(tail)" }
    }
}

extension Array {
    /// Finds a table or column. PostgreSQL folds unquoted names to lowercase, and SQLite keeps their case.
    func first(named wanted: String, by name: (Element) -> String) -> Element? {
        first { name($0) == wanted } ?? first { name($0).lowercased() == wanted.lowercased() }
    }
}
