import ApusApp

/// Lists and removes the checkouts or the reservations of one database, for `OrderRetention`.
struct WorkingRecords: Sendable {
    struct Record: Codable, Sendable {
        let orderID: String
        let state: String
        /// Nil for a reservation.
        var userID: String?
        var quantities: [String: Int64] = [:]
    }

    /// The order IDs between two exclusive bounds.
    struct Bounds: Codable, Sendable {
        let after: String
        let before: String
    }

    struct Page: Codable, Sendable {
        /// Sorted by order ID.
        var records: [Record] = []
        /// The ID after which the next page begins; nil on the last one.
        var next: String?
    }

    /// The maximum number of lines on a page, and so in a transaction.
    static let maxLines: Int = 1024

    let database: any SQLDatabase
    let table: SQLQuery
    let linesTable: SQLQuery
    var userColumn: SQLQuery = "NULL"
    let isMoving: @Sendable () -> Bool
    /// Runs in the transaction that removes the records.
    var afterRemoval: (@Sendable ([Record], any SQLConnection) throws -> Void)?

    func page(_ bounds: Bounds) async throws -> Page {
        let rows: [SQLRow] = try await database.read { connection in
            try connection.query(
                """
                SELECT head.order_id, state, \(userColumn), product_id, quantity
                FROM \(table) AS head LEFT JOIN \(linesTable) AS line ON line.order_id = head.order_id
                WHERE head.order_id > \(bounds.after) AND head.order_id < \(bounds.before)
                ORDER BY head.order_id LIMIT \(Self.maxLines)
                """)
        }
        var page = Page(records: try Self.records(in: rows))
        if rows.count == Self.maxLines {
            // The last record may lack some of its lines.
            page.records.removeLast()
            page.next = page.records.last?.orderID
        }
        return page
    }

    /// Groups adjacent rows of `order_id`, `state`, `user_id`, `product_id` and `quantity` by their order.
    static func records(in rows: [SQLRow]) throws -> [Record] {
        var records: [Record] = []
        for row in rows {
            let id: String = try row.decode(at: 0)
            if records.last?.orderID != id {
                records.append(
                    try Record(orderID: id, state: row.decode(at: 1), userID: row.decode(at: 2, as: String?.self)))
            }
            guard let product = try row.decode(at: 3, as: String?.self) else { continue }
            records[records.count - 1].quantities[product] = try row.decode(at: 4, as: Int64.self)
        }
        return records
    }

    /// Removes the records that are still in the listed state, and returns their number. It removes none during a resharding.
    func remove(_ listed: [Record]) async throws -> Int {
        try await database.transaction { connection in
            guard !isMoving() else { return 0 }
            let found: [[SQLRow]] = try connection.query(each: listed) {
                "SELECT 1 FROM \(table) WHERE order_id = \($0.orderID) AND state = \($0.state)"
            }
            let records: [Record] = zip(listed, found).compactMap { $1.isEmpty ? nil : $0 }
            guard let last = records.map(\.orderID).max() else { return 0 }
            for name in [linesTable, table] {
                try connection.execute(each: records) { "DELETE FROM \(name) WHERE order_id = \($0.orderID)" }
            }
            try RetentionMarks.advance(to: last, connection)
            try afterRemoval?(records, connection)
            return records.count
        }
    }
}
