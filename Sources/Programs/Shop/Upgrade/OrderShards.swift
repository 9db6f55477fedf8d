import ApusApp
import ApusSharding

/// Opens the data of a shop whose orders a release up to 0.3.0 has spread over several databases with `--order-shards`.
///
/// The first start merges them into the first one. Until then, backups, moves and the other commands read all of them.
enum OrderShards {
    /// These are in the group `order`, as `mergeMigration` is. Any further migration of the orders needs another group.
    static let migrations: [SQLMigration] =
        [
            SQLMigration(
                "shards", group: "order",
                statements: [
                    "ALTER TABLE orders ADD COLUMN slot BIGINT NOT NULL DEFAULT 0",
                    """
                    CREATE TABLE order_shards (
                        shards BIGINT NOT NULL PRIMARY KEY, last_buyer TEXT NOT NULL, is_complete BIGINT NOT NULL)
                    """,
                ])
        ] + ShardedDatabase.migrations

    /// Gives `orders` the columns of a shop without shards. A process that still uses the shards can then insert no order.
    static let mergeMigration = SQLMigration("merged shards", group: "order") { connection in
        // This row names the columns on either engine, even if there are no orders. A restored shop has no `fence`.
        let row = try connection.queryOne("SELECT orders.* FROM (SELECT 1 AS one) AS single LEFT JOIN orders ON 1 = 0")
        // A new partition gets the optional migrations of the first, although it never had shards.
        guard let columns = row?.columns, columns.contains("slot") else { return }
        if columns.contains("fence") { try connection.execute("ALTER TABLE orders DROP COLUMN fence") }
        try connection.execute("ALTER TABLE orders DROP COLUMN slot")
        try connection.execute("UPDATE order_shards SET shards = 1")
    }

    static func allow(in schema: inout DatabaseSchema) {
        schema.sharding = .init(migrations: migrations) { connection in
            try connection.queryOne("SELECT shards, is_complete FROM order_shards WHERE shards > 1").map {
                try ($0.decode(at: 0), $0.decode(at: 1))
            }
        }
        schema.transientColumns = ["orders.fence"]
        schema.optionalMigrations.append([mergeMigration])
    }

    /// Moves the rows of all shards into the first database.
    ///
    /// It does nothing without shards, and completes a merge that was interrupted.
    static func merge(into first: StoredDatabase) async throws {
        guard try await first.database.read({ try first.tables($0) }).contains("order_shards") else { return }
        try await first.mergeShards(applying: mergeMigration) { !$0.hasPrefix("apus_shard") }
        // A start that was killed while it created shards may have left `orders.slot` without a plan.
        try await first.migrate(adding: [mergeMigration])
    }
}
