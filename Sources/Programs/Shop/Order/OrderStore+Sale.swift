import ApusApp
import ApusSecurity

/// The statements of the queue and the buyers' limits.
extension OrderStore {
    static let saleTables = SQLMigration(
        "places and unpaid orders", group: "order-sale",
        statements: [
            "CREATE TABLE order_places (order_id TEXT PRIMARY KEY, position BIGINT NOT NULL, wait_ms BIGINT NOT NULL)",
            """
            CREATE TABLE unpaid_orders (
                user_id TEXT NOT NULL, order_id TEXT NOT NULL, noted_at BIGINT NOT NULL, PRIMARY KEY (user_id, order_id))
            """,
        ])

    /// Returns the IDs of the pending orders, oldest first.
    func openIDs(upTo limit: Int) async throws -> [String] {
        // Only a move needs the buyers. Without them, the index alone has the result.
        let buyer: SQLQuery = isMoving ? "user_id" : "NULL"
        let query: SQLQuery = "SELECT id, \(buyer) FROM orders WHERE status = 'pending' ORDER BY id LIMIT \(limit)"
        return try await database.read { try $0.query(query) }
            .filter { try $0.decode(at: 1, as: String?.self).map(serves) ?? true }.map { try $0.decode(at: 0) }
    }

    /// Returns the queue position that was reported when the order was accepted.
    func firstPlace(of id: String) async throws -> QueueEstimate.Place? {
        let query: SQLQuery = "SELECT position, wait_ms AS estimated_wait_ms FROM order_places WHERE order_id = \(id)"
        return try await database.query(query, as: QueueEstimate.Place.self).first
    }

    /// Returns for each order the time of the oldest of its user's last `maxUnpaidPerHour` unpaid orders. Times from before the
    /// clock was set back become that of the order.
    static func timesOfUnpaid(before orders: [NewOrder], in connection: any SQLConnection) throws -> [Int64?] {
        var times = try numbers(of: orders, in: connection) {
            """
            SELECT noted_at FROM unpaid_orders WHERE user_id = \($0.order.userID)
            ORDER BY noted_at DESC LIMIT 1 OFFSET \($0.limits.maxUnpaidPerHour - 1)
            """
        }
        for (index, new) in orders.enumerated() {
            let (user, now) = (new.order.userID, new.order.createdAt)
            guard let time = times[index], time > now + WallClock.toleranceMilliseconds else { continue }
            try connection.execute(
                "UPDATE unpaid_orders SET noted_at = \(now) WHERE user_id = \(user) AND noted_at > \(now)")
            times[index] = now
        }
        return times
    }

    /// Returns for each order the time of the oldest of its user's last `maxPerMinute` orders. Orders from before the clock was set
    /// back do not count.
    static func timesOfOrders(before orders: [NewOrder], in connection: any SQLConnection) throws -> [Int64?] {
        try numbers(of: orders, in: connection) {
            """
            SELECT created_at FROM orders
            WHERE user_id = \($0.order.userID) AND created_at <= \($0.order.createdAt + WallClock.toleranceMilliseconds)
            ORDER BY id DESC LIMIT 1 OFFSET \($0.limits.maxPerMinute - 1)
            """
        }
    }

    static func openCounts(before orders: [NewOrder], in connection: any SQLConnection) throws -> [Int64?] {
        try numbers(of: orders, in: connection) {
            "SELECT COUNT(*) FROM orders WHERE user_id = \($0.order.userID) AND status = 'pending'"
        }
    }

    static func units(of purchases: [(user: String, product: String)], in connection: any SQLConnection) throws
        -> [Int64?]
    {
        try numbers(of: purchases, in: connection) {
            """
            SELECT CAST(SUM(quantity) AS BIGINT) FROM orders JOIN order_lines ON order_id = id
            WHERE user_id = \($0.user) AND product_id = \($0.product) AND status <> 'cancelled'
            """
        }
    }

    private static func numbers<Item>(of items: [Item], in connection: any SQLConnection, _ query: (Item) -> SQLQuery)
        throws -> [Int64?]
    {
        try connection.query(each: items, query).map { rows in
            try rows.first.flatMap { try $0.decode(at: 0, as: Int64?.self) }
        }
    }
}
