import ApusSQL

/// The catalog's columns of `products`. Each change gets a revision, so that replicas copy only what is new.
enum ProductTable {
    private static let maxPageProducts: Int = 500
    private static let maxPageBytes: Int = 512 * 1024

    static let migration = SQLMigration("editing", group: "inventory-catalog") { connection in
        let statements: [SQLQuery] = [
            "ALTER TABLE products ADD COLUMN withdrawn BIGINT NOT NULL DEFAULT 0",
            "ALTER TABLE products ADD COLUMN revision BIGINT NOT NULL DEFAULT 0",
            "ALTER TABLE products ADD COLUMN changed_at BIGINT NOT NULL DEFAULT 0",
            "ALTER TABLE products ADD COLUMN search_text TEXT NOT NULL DEFAULT ''",
            "CREATE INDEX products_by_position ON products (position, id)",
            "CREATE INDEX products_for_sale ON products (position, id) WHERE withdrawn = 0",
            "CREATE INDEX products_by_revision ON products (revision)",
            "CREATE TABLE catalog_cursors (source TEXT PRIMARY KEY, revision BIGINT NOT NULL)",
            "CREATE TABLE pending_stock (product_id TEXT PRIMARY KEY, units BIGINT NOT NULL, is_total BIGINT NOT NULL)",
            "CREATE TABLE stock_requests (id TEXT PRIMARY KEY, request TEXT NOT NULL, created_at BIGINT NOT NULL)",
            "CREATE INDEX stock_requests_by_age ON stock_requests (created_at)",
        ]
        for statement in statements { try connection.execute(statement) }
        let rows = try connection.query("SELECT id, name FROM products ORDER BY position, id")
        try connection.execute(each: rows.enumerated()) { index, row in
            let id: String = try row.decode(at: 0)
            let text = searchText(id: id, name: try row.decode(at: 1))
            return "UPDATE products SET revision = \(index + 1), search_text = \(text) WHERE id = \(id)"
        }
    }

    /// Returns the first unused revision. It follows the clock, so that a restored database does not use one again.
    static func nextRevision(now: Int64, _ connection: any SQLConnection) throws -> Int64 {
        max(try latestRevision(connection) + 1, now * 1_000)
    }

    static func latestRevision(_ connection: any SQLConnection) throws -> Int64 {
        try connection.queryValue("SELECT COALESCE(MAX(revision), 0) FROM products") ?? 0
    }

    /// Returns one page of the products that have changed after a revision, oldest first and without stock.
    static func changes(after revision: Int64, _ connection: any SQLConnection) throws -> [Product] {
        let rows = try connection.query(
            """
            SELECT \(Product.versionedColumns) FROM products WHERE revision > \(revision)
            ORDER BY revision LIMIT \(maxPageProducts)
            """)
        var page: [Product] = []
        var bytes = 0
        for row in rows where bytes < maxPageBytes {
            var product = try Product(row)
            product.available = 0
            bytes += product.id.utf8.count + product.name.utf8.count + product.description.utf8.count
            page.append(product)
        }
        return page
    }

    /// Writes the products that have a version. The counters of existing rows stay as they are.
    static func store(_ products: [Product], _ connection: any SQLConnection) throws {
        let statements: [SQLQuery] = products.compactMap { product in
            guard let version = product.version else { return nil }
            return """
                INSERT INTO products (\(Product.versionedColumns), search_text, initial, reserved, sold)
                VALUES (\(product.id), \(product.name), \(product.description), \(product.price), \(product.currency),
                    \(product.available), \(product.withdrawn == true ? 1 : 0), \(version.position), \(version.revision),
                    \(version.changedAt), \(searchText(id: product.id, name: product.name)), \(product.available), 0, 0)
                ON CONFLICT (id) DO UPDATE SET name = excluded.name, description = excluded.description,
                    price = excluded.price, currency = excluded.currency, withdrawn = excluded.withdrawn,
                    position = excluded.position, revision = excluded.revision, changed_at = excluded.changed_at,
                    search_text = excluded.search_text
                """
        }
        try connection.execute(each: statements)
    }

    /// Returns the revision up to which this database has the changes of another one.
    static func cursor(in source: String, _ connection: any SQLConnection) throws -> Int64 {
        try connection.queryValue("SELECT revision FROM catalog_cursors WHERE source = \(source)") ?? 0
    }

    static func moveCursor(in source: String, past page: [Product], _ connection: any SQLConnection) throws {
        guard let revision = page.last?.version?.revision else { return }
        try connection.execute(
            """
            INSERT INTO catalog_cursors (source, revision) VALUES (\(source), \(revision))
            ON CONFLICT (source) DO UPDATE SET revision = excluded.revision
            """)
    }

    private static func searchText(id: String, name: String) -> String { id + " " + name.folded }
}
