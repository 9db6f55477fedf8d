import ApusSQL

@testable import shop

/// Writes the rows of orders directly, so that tests can choose their IDs and shards. Ada buys one wind vane in each.
enum AuditedRows {
    static func sell(_ id: String, in part: ShopPart, _ connection: any SQLConnection) throws {
        let statements: [SQLQuery] =
            switch part {
            case .order:
                [
                    """
                    INSERT INTO orders (id, user_id, status, total, currency, idempotency_key, created_at, slot)
                    VALUES (\(id), 'ada', 'confirmed', 5, 'EUR', \(id), 0, 1)
                    """,
                    "INSERT INTO order_lines VALUES (\(id), 0, 'wind-vane', 'Vane', 5, 1, 5)",
                ]
            case .inventory:
                [
                    "INSERT INTO reservations VALUES (\(id), 'committed', 1, NULL, 0)",
                    "INSERT INTO reservation_lines VALUES (\(id), 'wind-vane', 1)",
                    "UPDATE products SET initial = initial + 1, sold = sold + 1 WHERE id = 'wind-vane'",
                ]
            case .payment:
                [
                    "INSERT INTO charges VALUES (\(id), 'approved', 5, 'EUR', '', '', 0, 1, 0, 0)",
                    "INSERT INTO ledger VALUES (\(id), \(id), 'charge', 5, 'EUR', 0)",
                ]
            case .cart:
                [
                    "INSERT INTO checkouts VALUES (\(id), 'ada', 'taken', 0)",
                    "INSERT INTO checkout_lines VALUES (\(id), 'wind-vane', 1, 0)",
                ]
            case .user:
                [
                    """
                    INSERT INTO users (id, name, email, password_hash, created_at)
                    VALUES ('ada', 'Ada', 'ada@example.com', '', 0) ON CONFLICT DO NOTHING
                    """
                ]
            default: []
            }
        for statement in statements { try connection.execute(statement) }
    }

    static func beginRefund(of id: String, _ connection: any SQLConnection) throws {
        try connection.execute("INSERT INTO refunds (order_id, requested_by, requested_at) VALUES (\(id), 'test', 0)")
        try Refund.job.enqueue(.init(orderID: id, userID: "ada"), key: id, partitionKey: "ada", in: connection)
    }

    /// Stores the saga of an order, which has succeeded if it has an end.
    static func addSaga(of id: String, user: String = "ada", endedAt: Int64?, _ connection: any SQLConnection) throws {
        try connection.execute(
            """
            INSERT INTO apus_sagas (id, name, phase, state, steps, token, due_at_ms, created_at_ms, ended_at_ms)
            VALUES (\("/\(user)/order/\(id)"), 'order', \(endedAt == nil ? "running" : "succeeded"), '', '', 1, 0, 0,
                \(endedAt))
            """)
    }
}
