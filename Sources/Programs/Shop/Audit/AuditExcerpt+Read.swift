import ApusSQL

extension AuditExcerpt {
    mutating func readRecords(in range: AuditRange, of database: AuditDatabase, _ connection: any SQLConnection) throws
    {
        guard let part = database.part else { return }
        let condition = range.condition(on: ["order_id"])
        if database.tables.contains("retention_marks") {
            watermarks[part] = try connection.queryValue(
                "SELECT order_id FROM retention_marks ORDER BY order_id DESC LIMIT 1", as: String.self)
        }
        switch part {
        case .user, .auth, .mail, .dashboard: break
        case .order: try readOrders(in: range, of: database, connection)
        case .inventory:
            reservations = try Self.records("reservations", lines: "reservation_lines", where: condition, connection)
        case .payment:
            charges = try connection.query("SELECT order_id, state FROM charges WHERE \(condition)", as: Charge.self)
            ledger = try connection.query(
                "SELECT order_id, amount, currency FROM ledger WHERE \(condition) ORDER BY order_id, kind",
                as: LedgerEntry.self)
        case .cart:
            checkouts = try Self.records(
                "checkouts", lines: "checkout_lines", userColumn: "user_id", where: condition, connection)
        }
    }

    private mutating func readOrders(in range: AuditRange, of database: AuditDatabase, _ connection: any SQLConnection)
        throws
    {
        let byID = range.condition(on: ["id"])
        let byOrderID = range.condition(on: ["order_id"])
        let lines: [String: [SQLRow]] = try Dictionary(
            grouping: connection.query(
                "SELECT order_id, product_id, quantity, total FROM order_lines WHERE \(byOrderID)")
        ) { try $0.decode(at: 0) }
        for var order in try Self.orders(where: byID, connection) {
            for line in lines[order.id] ?? [] {
                order.quantities[try line.decode(at: 1), default: 0].add(try line.decode(at: 2))
                order.lineTotal.add(try line.decode(at: 3))
            }
            orders.append(order)
        }
        for row in try connection.query("SELECT id, \(Self.sagaPhase) FROM orders WHERE \(byID)") {
            guard let phase = try row.decode(at: 1, as: String?.self) else { continue }
            sagas.append(Saga(id: try row.decode(at: 0), phase: phase))
        }
        if database.tables.contains("refunds") {
            let hasJob: SQLQuery = try ReleasedOrders.haveJobs(in: connection) ? Self.hasRefundJob : "1"
            for row in try connection.query(
                """
                SELECT order_id, refunds.ended_at, \(hasJob), refunds.*
                FROM refunds LEFT JOIN orders ON orders.id = order_id WHERE \(byOrderID)
                """)
            {
                refunds[try row.decode(at: 0)] = RefundState(row, at: 0)
            }
        }
        if database.tables.contains("order_drafts") {
            for row in try connection.query("SELECT order_id, user_id FROM order_drafts WHERE \(byOrderID)") {
                drafts[try row.decode(at: 0)] = try row.decode(at: 1, as: String.self)
            }
        }
    }

    /// Returns orders without their lines.
    static func orders(where condition: SQLQuery, _ connection: any SQLConnection) throws -> [Order] {
        try connection.query(
            "SELECT id, user_id, status, total, currency, idempotency_key, reason FROM orders WHERE \(condition)"
        ).map { row in
            let reason: String = try row.decode(at: 6, as: String?.self) ?? ""
            return try Order(
                id: row.decode(at: 0), userID: row.decode(at: 1), status: row.decode(at: 2), total: row.decode(at: 3),
                currency: row.decode(at: 4), idempotencyKey: row.decode(at: 5), lineTotal: 0, quantities: [:],
                isDuplicate: reason.hasPrefix(Refund.duplicateReason),
                claimsRefund: reason.hasPrefix(Refund.reasonPrefix))
        }
    }

    /// Returns those of `ids` that have an account. A deleted account keeps its row.
    static func users(among ids: [String], _ connection: any SQLConnection) throws -> Set<String> {
        let rows = try connection.query(each: ids) { "SELECT id FROM users WHERE id = \($0)" }
        return Set(try rows.joined().map { try $0.decode(at: 0, as: String.self) })
    }

    /// - Parameter clauses: the part of the statement after `FROM products`.
    static func products(_ clauses: SQLQuery = "ORDER BY position, id", in connection: any SQLConnection) throws
        -> [Product]
    {
        try connection.query("SELECT id, initial, available, reserved, sold FROM products \(clauses)", as: Product.self)
    }

    /// Returns reservations or checkouts with their lines.
    private static func records(
        _ table: SQLQuery, lines linesTable: SQLQuery, userColumn: SQLQuery = "NULL", where condition: SQLQuery,
        _ connection: any SQLConnection
    ) throws -> [WorkingRecords.Record] {
        try WorkingRecords.records(
            in: connection.query(
                """
                SELECT order_id, state, \(userColumn), product_id, quantity
                FROM (SELECT * FROM \(table) WHERE \(condition)) AS head LEFT JOIN \(linesTable) USING (order_id) ORDER BY order_id
                """))
    }
}

extension AuditExcerpt.RefundState {
    /// Reads `order_id`, `ended_at` and `hasRefundJob`, from `index` on, and `restock` by its name.
    ///
    /// Returns nil if an outer join has found no refund.
    init?(_ row: SQLRow, at index: Int) {
        guard row.values[index] != .null else { return nil }
        self.init(
            isOpen: row.values[index + 1] == .null, hasJob: row.values[index + 2] != .integer(0),
            restocks: Refund.restocks(row))
    }
}
