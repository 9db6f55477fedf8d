/// Visits the rows of one ID in one table in their physical order, which needs no key.
///
/// It visits each row that does not change exactly once, unless the table is rewritten.
struct RowScan: Sendable {
    private static let maxRows: Int = 2_000

    private let group: StoredGroup
    private let table: MovedTable
    private let id: RowID
    private let isDescending: Bool
    private var positions: ArraySlice<[SQLValue]> = []
    private var last: [SQLValue]?
    private var hasMore: Bool = true
    private var lastCount: Int = 200

    init(_ index: Int, of group: StoredGroup, id: RowID, isDescending: Bool = false) {
        self.group = group
        table = group.tables[index]
        self.id = id
        self.isDescending = isDescending
    }

    var isFinished: Bool { !hasMore && positions.isEmpty }

    /// Each query sorts all positions of the ID, so it fetches as many as take the memory of a page.
    private var maxPositions: Int { group.maxPageBytes / (2 * MovedTable.valueBytes) }

    /// Returns a condition for each row of the next page.
    mutating func next(_ connection: any SQLConnection) throws -> [SQLQuery] {
        // Another key's row may take a position after it was listed.
        let own: SQLQuery = "\(quoted: table.id) = \(id.value)"
        if positions.isEmpty, hasMore {
            let comparison: SQLQuery = isDescending ? "<" : ">"
            let start: SQLQuery = last.map { "AND (\(quoted: table.position)) \(comparison) (\(list: $0))" } ?? ""
            let order: [SQLQuery] = table.position.map { isDescending ? "\(quoted: $0) DESC" : "\(quoted: $0)" }
            positions = try connection.query(
                """
                SELECT \(quoted: table.position) FROM \(quoted: table.name) WHERE \(own) \(start)
                ORDER BY \(SQLQuery(joining: order, with: ", ")) LIMIT \(verbatim: String(maxPositions))
                """
            ).map(\.values)[...]
            last = positions.last
            hasMore = positions.count == maxPositions
        }
        // Building more conditions than a page can take would be wasted on large rows.
        let conditions: [SQLQuery] = positions.prefix(min(2 * lastCount, Self.maxRows)).map {
            "\(MovedTable.matching(table.position, $0)) AND \(own)"
        }
        let count: Int = try group.countFitting(conditions, in: table, connection)
        positions.removeFirst(count)
        lastCount = max(1, count)
        return Array(conditions.prefix(count))
    }
}
