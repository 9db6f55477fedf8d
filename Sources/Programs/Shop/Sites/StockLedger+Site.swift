import ApusApp
import ApusPlacement
import ApusStock

/// The ledger of the sites, in the database of the home partition. A site's share covers all its partitions.
extension StockLedger {
    static let migration = SQLMigration(
        "shares", group: "shop-site",
        statements: [
            "CREATE TABLE stock_ledger (product_id TEXT NOT NULL, entry TEXT NOT NULL, pieces BIGINT NOT NULL, PRIMARY KEY (product_id, entry))",
            "CREATE TABLE lost_stock (product_id TEXT PRIMARY KEY, pieces BIGINT NOT NULL)",
        ])

    static func read(_ connection: any SQLConnection, among products: [String]? = nil) throws -> [String: StockLedger] {
        let all: SQLQuery = "SELECT product_id, entry, pieces FROM stock_ledger"
        let queries: [SQLQuery] = products?.map { "\(all) WHERE product_id = \($0)" } ?? [all]
        var ledgers: [String: StockLedger] = [:]
        for row in try connection.query(each: queries).joined() {
            ledgers[try row.decode(at: 0), default: StockLedger()].entries[try row.decode(at: 1)] =
                try row.decode(at: 2, as: Int64.self)
        }
        return ledgers
    }

    /// By product, the units of the orders that this site lost when it was restored.
    static func lost(_ connection: any SQLConnection) throws -> AuditExcerpt.Quantities {
        let query: SQLQuery = "SELECT product_id, pieces FROM lost_stock"
        return try AuditExcerpt.Quantities(rows: connection.query(query.withoutResultLimit))
    }

    /// Stores the entries, and makes the product's row show the site's share.
    func apply(to product: String, at site: String, _ connection: any SQLConnection) throws {
        for (entry, units) in entries.sorted(by: <) {
            try connection.execute(
                """
                INSERT INTO stock_ledger (product_id, entry, pieces) VALUES (\(product), \(entry), \(units))
                ON CONFLICT (product_id, entry) DO UPDATE SET pieces = excluded.pieces
                """)
        }
        try showShare(of: product, at: site, connection)
    }

    /// Returns the table whose rows show the share of `site`.
    static func table(at site: String) -> StockTable {
        var table: StockTable = InventoryStore.table
        table.afterReturn = { try limitToShare($0, at: site, $1) }
        return table
    }

    /// After a restore, a site may have reserved more than its share. Returned units cover that before they go on sale.
    static func limitToShare(_ product: String, at site: String, _ connection: any SQLConnection) throws {
        try read(connection, among: [product])[product]?.showShare(of: product, at: site, connection)
    }

    /// Sets the product's row to the site's share. It does nothing until the site has an entry in the ledger.
    func showShare(of product: String, at site: String, _ connection: any SQLConnection) throws {
        guard entries[site] != nil else { return }
        let lost: Int64 = try connection.queryValue("SELECT pieces FROM lost_stock WHERE product_id = \(product)") ?? 0
        var initial = share(of: site) - lost
        if let pool = try InventoryStore.table.pools(of: product, connection)[product] {
            let local: Int64 = try connection.queryValue("SELECT initial FROM products WHERE id = \(product)") ?? 0
            initial -= pool.supply - local
        }
        try connection.execute(
            """
            UPDATE products SET initial = CASE WHEN reserved + sold > \(initial) THEN reserved + sold ELSE \(initial) END,
                available = CASE WHEN reserved + sold > \(initial) THEN 0 ELSE \(initial) - reserved - sold END
            WHERE id = \(product)
            """)
    }
}
