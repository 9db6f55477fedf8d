import ApusSQL

/// Adds up the units of all committed reservations, one page at a time, and then follows the new ones.
///
/// The sum is exact only if one snapshot supplied it, because refunds and moves change the rows that the scan has passed.
struct SoldUnitsScan: Sendable {
    /// A key after all IDs. For a range with an open end, PostgreSQL plans to read the whole table.
    private static let lastKey: String = "~"
    /// The scan stops at an open order only while that order is within this many pages of the newest rows.
    private static let maxOpenPages: Int = 4
    private static let index: AuditRange.Index = ("reservation_lines", ["order_id"])

    private var cursor: String = ""
    /// The units of the orders before `cursor`, including those that retention has removed.
    private var settled: AuditExcerpt.Quantities

    init(_ connection: any SQLConnection) throws { settled = try RetiredStock.read(connection) }

    /// Reads about `pageSize` lines.
    ///
    /// - Parameter mark: an ID before which all orders have ended.
    /// - Returns: whether the scan has caught up.
    mutating func advance(to mark: String, pageSize: Int, _ connection: any SQLConnection) throws -> Bool {
        var target = max(cursor, mark)
        let oldestAwaited: String? = try connection.queryValue(
            """
            SELECT order_id FROM reservation_lines WHERE order_id BETWEEN \(target) AND \(Self.lastKey)
            ORDER BY order_id DESC LIMIT 1 OFFSET \(pageSize * Self.maxOpenPages)
            """)
        target = oldestAwaited ?? target
        let end =
            try AuditRange(start: [cursor], end: [target]).limited(to: pageSize, of: Self.index, connection).end?[0]
            ?? target
        settled.add(try units(before: end, connection))
        cursor = end
        return end == target
    }

    /// Returns by how many units each product's `sold` exceeds its reservations, unless that is zero. The scan must have caught up.
    func differences(of products: [AuditExcerpt.Product], _ connection: any SQLConnection) throws
        -> AuditExcerpt.Quantities
    {
        let recent = try units(before: Self.lastKey, connection)
        var differences: AuditExcerpt.Quantities = [:]
        for product in products {
            let difference = product.sold.subtracting(settled[product.id] ?? 0).subtracting(recent[product.id] ?? 0)
            if difference != 0 { differences[product.id] = difference }
        }
        return differences
    }

    private func units(before end: String, _ connection: any SQLConnection) throws -> AuditExcerpt.Quantities {
        try AuditExcerpt.Quantities(
            rows: connection.query(
                """
                SELECT product_id, CAST(SUM(quantity) AS BIGINT) FROM reservations JOIN reservation_lines USING (order_id)
                WHERE reservations.order_id >= \(cursor) AND reservations.order_id < \(end) AND state = 'committed'
                    AND reservation_lines.order_id >= \(cursor) AND reservation_lines.order_id < \(end)
                GROUP BY product_id
                """))
    }
}

extension AuditExcerpt.Quantities {
    /// - Parameter rows: each has a product ID and a number of units.
    init(rows: [SQLRow]) throws {
        self.init()
        for row in rows { self[try row.decode(at: 0), default: 0].add(try row.decode(at: 1)) }
    }
}
