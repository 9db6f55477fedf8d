import ApusApp

extension OrderStore {
    /// Returns the order, or nil if it does not exist or belongs to another user.
    func order(_ id: String, of user: String) async throws -> Order? {
        try Self.order(await database.query(Self.withLines(where: "id = \(id) AND user_id = \(user)")))
    }

    func order(_ id: String) async throws -> Order? {
        try Self.order(await database.query(Self.withLines(where: "id = \(id)")))
    }

    func order(of user: String, key: IdempotencyKey) async throws -> (order: Order, fingerprint: [UInt8])? {
        try Self.attempt(await database.query(Self.withLines(of: user, key: key)))
    }

    /// Returns the user's orders that are older than the order `before`, newest first.
    func orders(of user: String, before: String?, limit: Int) async throws -> [Order] {
        let older: SQLQuery = before.map { "AND id < \($0)" } ?? ""
        return try await newest(where: "user_id = \(user) \(older)", limit: limit)
    }

    func recent(limit: Int) async throws -> [Order] { try await newest(where: "1 = 1", limit: limit) }

    private func newest(where condition: SQLQuery, limit: Int) async throws -> [Order] {
        try await database.read { connection in
            let rows = try connection.query("SELECT * FROM orders WHERE \(condition) ORDER BY id DESC LIMIT \(limit)")
            return try Self.orders(rows, in: connection)
        }
    }

    static func find(
        user: String, key: IdempotencyKey, in connection: any SQLConnection
    ) throws -> (order: Order, fingerprint: [UInt8])? {
        try attempt(connection.query(withLines(of: user, key: key)))
    }

    static func find(_ id: String, in connection: any SQLConnection) throws -> (order: Order, key: String?)? {
        let rows = try connection.query(withLines(where: "id = \(id)"))
        return try order(rows).map { ($0, try rows[0].decode("idempotency_key")) }
    }

    /// Returns a query with a row for each line of one order.
    private static func withLines(where condition: SQLQuery) -> SQLQuery {
        """
        SELECT orders.*, product_id, name, unit_price, quantity, order_lines.total AS line_total
        FROM orders LEFT JOIN order_lines ON order_id = id WHERE \(condition) ORDER BY position
        """
    }

    private static func withLines(of user: String, key: IdempotencyKey) -> SQLQuery {
        withLines(where: "user_id = \(user) AND idempotency_key = \(key.text)")
    }

    private static func attempt(_ rows: [SQLRow]) throws -> (order: Order, fingerprint: [UInt8])? {
        try order(rows).map { ($0, try rows[0].decode("fingerprint")) }
    }

    static func order(_ rows: [SQLRow]) throws -> Order? {
        try rows.first.map { try order($0, lines: rows.filter { $0["product_id"] != .null }) }
    }

    static func orders(_ rows: [SQLRow], in connection: any SQLConnection) throws -> [Order] {
        let ids = try rows.map { try $0.decode("id", as: String.self) }
        guard !ids.isEmpty else { return [] }
        let lineRows = try connection.query(
            "SELECT *, total AS line_total FROM order_lines WHERE order_id IN (\(list: ids)) ORDER BY order_id, position"
        )
        let lines = Dictionary(grouping: lineRows) { $0["order_id"] }
        return try rows.map { try order($0, lines: lines[$0["id"]] ?? []) }
    }

    private static func order(_ row: SQLRow, lines: [SQLRow]) throws -> Order {
        Order(
            id: try row.decode("id"), userID: try row.decode("user_id"), status: try row.decode("status"),
            reason: try row.decode("reason"),
            total: try row.decode("total"), currency: try row.decode("currency"), lines: try lines.map(line),
            createdAt: try row.decode("created_at"))
    }

    static func line(_ row: SQLRow) throws -> OrderLine {
        OrderLine(
            productID: try row.decode("product_id"), name: try row.decode("name"),
            unitPrice: try row.decode("unit_price"), quantity: try row.decode("quantity"),
            total: try row.decode("line_total"))
    }
}
