import ApusApp

extension OrderStore {
    /// Is like `search`, for the data of 0.1.0 before its first start, which has no refunds and no addresses.
    func searchWithoutDetails(_ filter: OrderFilter) async throws -> OrderBatch {
        guard filter.status != .refunded else { return OrderBatch() }
        return try await search(filter, selecting: "* FROM orders") { order, _ in OrderRecord(order: order) }
    }

    /// Returns false for the data of 0.3.0 and earlier before its first start, which lacks the tables of jobs.
    func canStoreRefunds() async throws -> Bool {
        let group: String = BackgroundTables.migrations.last?.group ?? ""
        return try await !database.query(#"SELECT 1 FROM apus_migrations WHERE "group" = \#(group)"#).isEmpty
    }
}

extension Refund {
    /// Returns false only if the row's column `restock` is 0. Commands also read the data of 0.2.0, which lacks that column.
    static func restocks(_ row: SQLRow) -> Bool { row["restock"] != .integer(0) }
}
