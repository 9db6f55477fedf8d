import ApusApp
import ApusStock

final class InventoryStore: Sendable {
    let database: any SQLDatabase
    let table: StockTable
    /// Returns whether the database may have reservations that another partition serves.
    let isMoving: @Sendable () -> Bool
    let gate: RetentionGate
    /// Reservations, commits and releases share one batch, so that a product's row is updated once for all of them.
    let step: SQLBatch<ReservationStep, ReservationOutcome>

    init(
        database: any SQLDatabase, table: StockTable = InventoryStore.table,
        isMoving: @escaping @Sendable () -> Bool = { false }, gate: RetentionGate = RetentionGate()
    ) {
        self.database = database
        self.table = table
        self.isMoving = isMoving
        self.gate = gate
        step = database.batched(key: { $0.orderID }) { try ReservationStep.run($0, in: table, $1) }
    }

    static let table: StockTable = StockTable("products")
    static let loanMigration: SQLMigration = StockTable.loanMigration(group: "inventory-partition")

    static let migrations: [SQLMigration] = tables + BackgroundTables.migrations + [PendingStock.oldRowsMigration]

    /// A constraint enforces `initial = available + reserved + sold` in every row.
    private static let tables: [SQLMigration] = [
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
                        \(position), \(entry.available), \(entry.available), 0, 0)
                    """)
            }
        },
        StockQueue.migration(group: "inventory-line"),
        ProductTable.migration,
        RetentionMarks.migration(group: "inventory-retention"), RetiredStock.migration, loanMigration,
    ]

    /// Selects at most 100 IDs: those of the first products, and those that the latest orders have reserved or wait for.
    static let activeProducts: SQLQuery = """
        SELECT id FROM (SELECT id FROM products WHERE withdrawn = 0 ORDER BY position, id LIMIT 25) AS listed
        UNION SELECT product_id FROM (SELECT product_id FROM reservation_lines ORDER BY order_id DESC LIMIT 50) AS ordered
        UNION SELECT product_id FROM (SELECT product_id FROM stock_line ORDER BY order_id DESC LIMIT 25) AS queued
        """

    /// Runs a step. If retention may have removed the order's reservation, it does so only while the order is pending.
    func run(_ asked: ReservationStep) async throws -> ReservationOutcome {
        try await gate.run(for: asked.orderID) { generation in
            var admitted: ReservationStep = asked
            admitted.generation = generation
            return try await step(admitted)
        }
    }

    /// Returns those of `ids` that exist, in the same order.
    ///
    /// It is not batched, because many carts already share one call, and a batch of one would be served last.
    func products(ids: [String]) async throws -> [Product] {
        let found = try await database.query(
            "SELECT \(Product.columns) FROM products WHERE id IN (\(list: ids))"
        ).map(Product.init)
        return ids.compactMap { id in found.first { $0.id == id } }
    }

    static func addition(of units: Int64, to productID: String) -> SQLQuery {
        "UPDATE products SET available = available + \(units), initial = initial + \(units) WHERE id = \(productID)"
    }

    func stock() async throws -> [InventoryAPI.Stock] {
        let ids: [String] = try await database.query(Self.activeProducts).map { try $0.decode(at: 0) }
        return try await database.query(
            """
            SELECT id, name, available, reserved, sold,
                (SELECT COUNT(*) FROM stock_line WHERE product_id = products.id) AS waiting
            FROM products WHERE id IN (\(list: ids)) ORDER BY position, id
            """, as: InventoryAPI.Stock.self)
    }
}
