import ApusApp

extension OrderShards {
    /// Gives `orders` the columns that partitions have. A process that still uses the shards can then insert no order.
    ///
    /// It is in the group of the orders, so that earlier releases reject the data.
    static let mergeMigration = SQLMigration("merged shards", group: "order") { connection in
        // This row names the columns on either engine, even if there are no orders. A restored shop has no `fence`.
        let row = try connection.queryOne("SELECT orders.* FROM (SELECT 1 AS one) AS single LEFT JOIN orders ON 1 = 0")
        // A new partition gets the optional migrations of the first, although it never had shards.
        guard let columns = row?.columns, columns.contains("slot") else { return }
        if columns.contains("fence") { try connection.execute("ALTER TABLE orders DROP COLUMN fence") }
        try connection.execute("ALTER TABLE orders DROP COLUMN slot")
        try connection.execute("UPDATE order_shards SET shards = 1")
    }

    /// Moves the rows of all shards into the first database, which can then become the first partition.
    ///
    /// It does nothing without shards, and completes a merge that was interrupted.
    static func merge(into first: StoredDatabase) async throws {
        guard try await first.database.read({ try first.tables($0) }).contains("order_shards") else { return }
        try await first.mergeShards(applying: mergeMigration) { !$0.hasPrefix("apus_shard") }
        // A start that was killed while it created shards may have left `orders.slot` without a plan.
        try await first.migrate(adding: [mergeMigration])
    }
}
