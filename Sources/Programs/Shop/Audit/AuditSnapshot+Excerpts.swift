import ApusApp

extension AuditSnapshot {
    static let orderIndexes: [AuditRange.Index] =
        ["orders", "order_copies"].map { ($0, ["id"]) } + recordTables.map { ($0, ["order_id"]) }
    static let keyIndexes: [AuditRange.Index] = [("orders", keyColumns), ("order_copies", keyColumns)]
    static let cartIndex: AuditRange.Index = ("carts", ["user_id"])
    private static let keyColumns: [String] = ["user_id", "idempotency_key"]
    private static let recordTables: [String] = [
        "order_lines", "order_drafts", "refunds", "reservations", "reservation_lines", "checkouts", "checkout_lines",
        "charges", "ledger",
    ]

    /// Returns the stock, with the findings about damaged files, slots, and sagas without an order.
    func stock() async throws -> AuditExcerpt {
        var stock = try await excerpt { excerpt, database, connection in
            if !database.stored.isOnServer { excerpt.damages += try Self.checkFile(of: database, connection) }
            // A move copies and deletes the sagas and the orders one after the other.
            if database.part == .order, !map.isMoving(database.stored.schema.partition) {
                excerpt.damages += try AuditExcerpt.checkOpenSagas(connection)
            }
            guard database.part == .inventory else { return }
            excerpt.products = try AuditExcerpt.products(in: connection)
            if database.tables.contains("retired_stock") { excerpt.retired = try RetiredStock.read(connection) }
            guard !map.partitions.isEmpty else { return }
            excerpt.pools = try InventoryStore.table.pools(at: database.stored.schema.partition, connection)
        }
        stock.damages += AuditExcerpt.checkSlots(map)
        return stock
    }

    /// Returns all records of a range of order IDs, without the open orders of a running shop.
    func records(in range: AuditRange) async throws -> AuditExcerpt {
        var records = try await excerpt { try $0.readRecords(in: range, of: $1, $2) }
        if isRunning { records.leaveOutOpenOrders() }
        let buyers = Set(records.orders.map(\.userID)).sorted()
        for database in databases where database.part == .user {
            records.users = try await database.read { try AuditExcerpt.users(among: buyers, $0) }
        }
        return records
    }

    /// Returns the condition for a range of keys. Without its ordering, SQLite reads all of a buyer's orders per page.
    static func keyCondition(of range: AuditRange) -> SQLQuery {
        "\(range.condition(on: keyColumns)) ORDER BY \(names: keyColumns)"
    }

    /// Returns the orders of a range of buyers and Idempotency-Keys, without their lines.
    func keys(in range: AuditRange) async throws -> AuditExcerpt {
        var keys = try await excerpt { excerpt, database, connection in
            guard database.part == .order else { return }
            excerpt.orders += try AuditExcerpt.orders(where: Self.keyCondition(of: range), connection)
        }
        keys.orders.sort { $0.id < $1.id }
        return keys
    }

    func carts(in range: AuditRange) async throws -> AuditExcerpt {
        try await excerpt { excerpt, database, connection in
            guard database.part == .cart else { return }
            excerpt.carts = try connection.query("SELECT user_id FROM carts WHERE \(range.condition(on: ["user_id"]))")
                .map { try $0.decode(at: 0) }
        }
    }

    private func excerpt(
        _ read: @escaping @Sendable (inout AuditExcerpt, AuditDatabase, any SQLConnection) throws -> Void
    )
        async throws -> AuditExcerpt
    {
        var partitions: [Int: AuditExcerpt] = [:]
        for database in databases {
            let number = database.stored.schema.partition
            partitions[number] = try await database.read { [known = partitions[number]] connection in
                var excerpt = known ?? AuditExcerpt()
                try read(&excerpt, database, connection)
                return excerpt
            }
        }
        return AuditExcerpt(combining: partitions, by: map)
    }

    private static func checkFile(of database: AuditDatabase, _ connection: any SQLConnection) throws -> [Discrepancy] {
        // SQLite allows NULL as a primary key, and no range would have that row.
        for (table, columns) in orderIndexes where database.tables.contains(table) {
            if try connection.queryOne("SELECT 1 FROM \(raw: table) WHERE \(names: columns) IS NULL LIMIT 1") != nil {
                throw AppError("the table \(table) has a row without an order ID")
            }
        }
        let results: [String] = try connection.query("PRAGMA quick_check").map { try $0.decode(at: 0) }
        return results.filter { $0 != "ok" }.map { Discrepancy(subject: "file \(database.stored.fileName)", text: $0) }
    }
}
