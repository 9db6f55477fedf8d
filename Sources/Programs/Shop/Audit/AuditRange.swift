import ApusApp

/// A range of keys of one or more text columns, for keyset pagination over several tables and databases.
///
/// Both engines order keys by their bytes, because `TEXT` has the collation "C" on PostgreSQL.
struct AuditRange: Sendable {
    typealias Index = (table: String, columns: [String])

    /// The first key of the range, or nil for no lower bound.
    var start: [String]?
    /// The first key after the range, or nil for no upper bound.
    var end: [String]?

    /// Calls `body` with ascending ranges that cover all keys. In each table, a range has at most `pageSize` rows after
    /// those of its first key.
    static func forEach(
        over indexes: [Index], in databases: [AuditDatabase], pageSize: Int, _ body: (AuditRange) async throws -> Void
    ) async throws {
        var range = AuditRange()
        repeat {
            for database in databases {
                for index in indexes where database.tables.contains(index.table) {
                    range = try await database.read { [range] in try range.limited(to: pageSize, of: index, $0) }
                }
            }
            try await body(range)
            range = AuditRange(start: range.end)
        } while range.start != nil
    }

    /// Returns the condition that a key has no NULL and is in the range.
    func condition(on columns: [String]) -> SQLQuery {
        var condition: SQLQuery = columns.reduce("1 = 1") { "\($0) AND \(raw: $1) IS NOT NULL" }
        if let start { condition = "\(condition) AND (\(names: columns)) >= (\(list: start))" }
        if let end { condition = "\(condition) AND (\(names: columns)) < (\(list: end))" }
        return condition
    }

    /// Returns the beginning of the range with at most `count` rows of the table after those of the first key.
    func limited(to count: Int, of index: Index, _ connection: any SQLConnection) throws -> AuditRange {
        let key: SQLQuery = "\(names: index.columns)"
        var filter = AuditRange(end: end).condition(on: index.columns)
        if let start { filter = "\(filter) AND (\(key)) > (\(list: start))" }
        let query: SQLQuery =
            "SELECT \(key) FROM \(raw: index.table) WHERE \(filter) ORDER BY \(key) LIMIT 1 OFFSET \(count)"
        guard let row = try connection.queryOne(query) else { return self }
        let next: [String] = try index.columns.indices.map { try row.decode(at: $0) }
        // A damaged index must not make the pagination endless.
        if let start, !start.lexicographicallyPrecedes(next, by: { $0.utf8.lexicographicallyPrecedes($1.utf8) }) {
            throw AppError("the keys of the table \(index.table) are not in byte order")
        }
        return AuditRange(start: start, end: next)
    }
}
