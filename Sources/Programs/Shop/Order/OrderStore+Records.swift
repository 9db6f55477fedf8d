import ApusApp
import ApusSecurity

extension OrderStore {
    /// `refunds.*` is for `Refund.restocks`. It is last, so `reason` and `ended_at` are the order's.
    private static let detailColumns: SQLQuery = """
        orders.*, recipient, street, postal_code, city, country, trace_id,
        refunds.reason AS refund_reason, refunds.ended_at AS refunded_at, refunds.*
        """
    private static let detailTables: SQLQuery = """
        orders LEFT JOIN refunds ON refunds.order_id = id
        LEFT JOIN order_addresses ON order_addresses.user_id = orders.user_id AND order_addresses.order_id = id
        """
    /// Keeps a batch below the size limit of an RPC message.
    static let maxBatchLines: Int = 1_000

    /// Returns an order as its buyer sees it, or nil if the user has no such order.
    func record(_ id: String, of user: String) async throws -> OrderRecord? {
        let rows: [SQLRow] = try await database.query(
            """
            SELECT \(Self.detailColumns), product_id, name, unit_price, quantity, order_lines.total AS line_total
            FROM \(Self.detailTables) LEFT JOIN order_lines ON order_lines.order_id = id
            WHERE id = \(id) AND orders.user_id = \(user) ORDER BY position
            """)
        var record: OrderRecord? = try Self.order(rows).map { try Self.record(of: $0, rows[0]) }
        record?.refund?.requestedBy = nil
        record?.refund?.restock = nil
        return record
    }

    /// Returns the lines and the address of each order, which are missing if the user has no such order.
    func contents(of keys: [OrderRPC.OrderKey]) async throws -> [OrderContents] {
        @Sendable func read(_ connection: any SQLConnection) throws -> [OrderContents] {
            let found: [[SQLRow]] = try connection.query(each: keys) {
                """
                SELECT orders.user_id, product_id, name, unit_price, quantity, order_lines.total AS line_total,
                    recipient, street, postal_code, city, country
                FROM orders JOIN order_lines ON order_lines.order_id = id
                LEFT JOIN order_addresses ON order_addresses.user_id = orders.user_id AND order_addresses.order_id = id
                WHERE id = \($0.orderID) ORDER BY position
                """
            }
            return try zip(keys, found).map { key, rows in
                // Anybody can publish an event, so a key may name the order of another user.
                guard let first = rows.first, try first.decode(at: 0) == key.userID else {
                    return OrderContents(key: key)
                }
                return try OrderContents(key: key, lines: rows.map(Self.line), address: Self.address(in: first))
            }
        }
        let found: [OrderContents] = try await database.read(read)
        // A transaction reads from the primary, and a replica might not have an order yet.
        return found.contains(where: \.lines.isEmpty) ? try await database.transaction(read) : found
    }

    /// Returns the newest orders that match, including the copies of a partition move.
    func search(_ filter: OrderFilter) async throws -> OrderBatch {
        try await search(filter, selecting: "\(Self.detailColumns) FROM \(Self.detailTables)", record: Self.record)
    }

    /// - Parameter source: the columns and the `FROM` clause of the rows that `record` gets.
    func search(
        _ filter: OrderFilter, selecting source: SQLQuery,
        record: @escaping @Sendable (Order, SQLRow) throws -> OrderRecord
    ) async throws -> OrderBatch {
        try await database.read { connection in
            let rows: [SQLRow] = try connection.query(
                "SELECT \(source) WHERE \(filter.condition) ORDER BY id DESC LIMIT \(filter.limit + 1)")
            var batch = OrderBatch()
            var lineCount: Int = 0
            for (order, row) in zip(try Self.orders(rows, in: connection).prefix(filter.limit), rows)
            where lineCount < Self.maxBatchLines {
                batch.records.append(try record(order, row))
                lineCount += order.lines.count
            }
            if batch.records.count < rows.count { batch.next = batch.records.last?.order.id }
            return batch
        }
    }

    private static func address(in row: SQLRow) throws -> Address? {
        guard let name = try row.decode("recipient", as: String?.self) else { return nil }
        return try Address(
            name: name, street: row.decode("street"), postalCode: row.decode("postal_code", as: String?.self),
            city: row.decode("city"), country: row.decode("country"))
    }

    private static func record(of order: Order, _ row: SQLRow) throws -> OrderRecord {
        var record = OrderRecord(order: order)
        record.address = try address(in: row)
        record.traceID = try row.decode("trace_id", as: String?.self)
        if let start = try row.decode("requested_at", as: Int64?.self) {
            let end: Int64? = try row.decode("refunded_at", as: Int64?.self)
            record.refund = try Refund(
                status: end == nil ? .pending : .done, reason: row.decode("refund_reason", as: String?.self),
                requestedBy: row.decode("requested_by", as: String.self),
                requestedAt: WallClock.text(milliseconds: start), endedAt: end.map(WallClock.text(milliseconds:)),
                restock: Refund.restocks(row))
        }
        return record
    }
}
