import ApusApp
import ApusPlacement
import ApusSQL

/// The rows of the inventory: stock, and what of it is set aside for whom.
final class InventoryStore: Sendable {
    let database: any SQLDatabase
    let table: StockTable
    /// Returns whether the database may have reservations that another partition serves.
    let isMoving: @Sendable () -> Bool
    /// Reservations, commits and releases share one batch, so that a product's row is updated once for all of them.
    let step: SQLBatch<ReservationStep, ReservationOutcome>

    init(
        database: any SQLDatabase, site: String? = nil, isLender: Bool = false,
        isMoving: @escaping @Sendable () -> Bool = { false }
    ) {
        self.database = database
        let table = Self.table(site: site, isLender: isLender)
        self.table = table
        self.isMoving = isMoving
        step = database.batched(key: { $0.orderID }) { try ReservationStep.run($0, in: table, $1) }
    }

    /// - Parameter site: the site whose share the rows show; nil for a shop on its own.
    static func table(site: String? = nil, isLender: Bool = false) -> StockTable {
        var table = StockTable("products", isLender: isLender)
        if let site { table.afterReturn = { try StockLedger.limitToShare($0, at: site, isLender: isLender, $1) } }
        return table
    }

    /// `initial = available + reserved + sold` holds in every row at every moment: the database checks it.
    static let migrations = [
        SQLMigration(
            "products", group: "inventory",
            statements: [
                """
                CREATE TABLE products (
                    id TEXT PRIMARY KEY,
                    name TEXT NOT NULL,
                    description TEXT NOT NULL,
                    price BIGINT NOT NULL CHECK (price >= 0),
                    currency TEXT NOT NULL,
                    position BIGINT NOT NULL,
                    initial BIGINT NOT NULL CHECK (initial >= 0),
                    available BIGINT NOT NULL CHECK (available >= 0),
                    reserved BIGINT NOT NULL CHECK (reserved >= 0),
                    sold BIGINT NOT NULL CHECK (sold >= 0),
                    CHECK (initial = available + reserved + sold)
                )
                """
            ]),
        SQLMigration(
            "reservations", group: "inventory",
            statements: [
                """
                CREATE TABLE reservations (
                    order_id TEXT PRIMARY KEY,
                    state TEXT NOT NULL CHECK (state IN ('held', 'committed', 'expired', 'released')),
                    fencing_token BIGINT NOT NULL,
                    expires_at BIGINT,
                    updated_at BIGINT NOT NULL
                )
                """,
                """
                CREATE TABLE reservation_lines (
                    order_id TEXT NOT NULL,
                    product_id TEXT NOT NULL,
                    quantity BIGINT NOT NULL CHECK (quantity > 0),
                    PRIMARY KEY (order_id, product_id)
                )
                """,
                "CREATE INDEX reservations_by_expiry ON reservations (expires_at) WHERE state = 'held'",
            ]),
        SQLMigration("catalogue", group: "inventory") { connection in
            for (position, entry) in Catalogue.entries.enumerated() {
                try connection.execute(
                    """
                    INSERT INTO products
                        (id, name, description, price, currency, position, initial, available, reserved, sold)
                    VALUES (\(entry.id), \(entry.name), \(entry.description), \(entry.price), \(Money.currency),
                        \(position), \(entry.stock), \(entry.stock), 0, 0)
                    """)
            }
        },
        // A group of its own, so that the release before still starts on this data.
        StockQueue.migration(group: "inventory-line"),
    ]

    static let allProducts: SQLQuery = """
        SELECT id, name, description, price, currency, available FROM products
        ORDER BY position, id LIMIT \(Catalogue.maxProducts)
        """

    func products() async throws -> [Product] { try await database.query(Self.allProducts).map(Self.product) }

    /// Returns those of `ids` that exist, in the same order.
    ///
    /// It is not batched: many carts share one call, and a batch with one input would be served last.
    func products(ids: [String]) async throws -> [Product] {
        let found = try await database.query(
            "SELECT id, name, description, price, currency, available FROM products WHERE id IN (\(list: ids))"
        ).map(Self.product)
        return ids.compactMap { id in found.first { $0.id == id } }
    }

    /// Sets how many pieces may still be reserved; those that are reserved or sold stay so.
    func restock(_ productID: String, available: Int64) async throws {
        try await database.execute(
            """
            UPDATE products SET available = \(available), initial = \(available) + reserved + sold
            WHERE id = \(productID)
            """)
    }

    func stock() async throws -> [InventoryAPI.Stock] {
        try await database.query(
            """
            SELECT id, name, available, reserved, sold,
                (SELECT COUNT(*) FROM stock_line WHERE product_id = products.id) AS waiting
            FROM products ORDER BY position, id LIMIT \(Catalogue.maxProducts)
            """
        ).map { row in
            InventoryAPI.Stock(
                id: try row.decode("id"), name: try row.decode("name"), available: try row.decode("available"),
                reserved: try row.decode("reserved"), sold: try row.decode("sold"), waiting: try row.decode("waiting"))
        }
    }

    static func product(_ row: SQLRow) throws -> Product {
        Product(
            id: try row.decode(at: 0), name: try row.decode(at: 1), description: try row.decode(at: 2),
            price: try row.decode(at: 3), currency: try row.decode(at: 4), available: try row.decode(at: 5))
    }
}
