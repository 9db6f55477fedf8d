import ApusApp
import ApusObservability

/// The order service's tables. Every statement about orders is here and in its extensions.
struct OrderStore: Sendable {
    let database: any SQLDatabase
    /// The partition that has the database; nil in tests and commands.
    var partition: Partition?

    /// `Outbox.batchMigration` lets the events of a commit share one row.
    static let migrations: [SQLMigration] =
        tables + Outbox.migrations + [saleTables, OrderDraft.migration, addressMigration, refundMigration]
        + [Outbox.setAsideMigration, restockMigration, Outbox.batchMigration]

    private static let tables = [
        SQLMigration(
            "orders", group: "order",
            statements: [
                """
                CREATE TABLE orders (
                    id TEXT PRIMARY KEY,
                    user_id TEXT NOT NULL,
                    status TEXT NOT NULL CHECK (status IN ('pending', 'confirmed', 'cancelled')),
                    reason TEXT,
                    total BIGINT NOT NULL CHECK (total >= 0),
                    currency TEXT NOT NULL,
                    idempotency_key TEXT,
                    fingerprint BLOB,
                    created_at BIGINT NOT NULL,
                    ended_at BIGINT)
                """,
                """
                CREATE TABLE order_lines (
                    order_id TEXT NOT NULL REFERENCES orders (id),
                    position BIGINT NOT NULL,
                    product_id TEXT NOT NULL,
                    name TEXT NOT NULL,
                    unit_price BIGINT NOT NULL CHECK (unit_price >= 0),
                    quantity BIGINT NOT NULL CHECK (quantity > 0),
                    total BIGINT NOT NULL CHECK (total = unit_price * quantity),
                    PRIMARY KEY (order_id, position))
                """,
                "CREATE UNIQUE INDEX orders_by_key ON orders (user_id, idempotency_key)",
                "CREATE INDEX orders_by_user ON orders (user_id, id)",
                "CREATE INDEX orders_pending ON orders (id) WHERE status = 'pending'",
            ])
    ]

    struct Attempt: Sendable {
        let key: IdempotencyKey
        /// Covers the card and the address, to distinguish a retry from a different request with the same key.
        let fingerprint: [UInt8]
    }

    /// The outcome of an order's saga.
    struct Ending: Sendable {
        let id: String
        var status: Order.Status
        /// Milliseconds since 1970.
        let time: Int64
        /// Why it is cancelled, unless the order already has a reason.
        var reason: String?
        /// Whether it has reserved stock and not paid for it, which counts toward `max_unpaid_per_hour`.
        var isUnpaid: Bool = false
        var trace: TraceContext?
    }

    /// Whether the tables may also have incomplete copies of another partition's orders.
    var isMoving: Bool { partition?.isMoving == true }

    /// Returns whether the user's orders belong here at this moment.
    func serves(_ user: String) -> Bool { partition?.serves(user) ?? true }

    /// Gives orders their final status, and returns the events of those that were still pending.
    static func end(_ endings: [Ending], in connection: any SQLConnection) throws -> [OrderEvent] {
        // "status = 'pending'" would let PostgreSQL join by a scan of `orders_pending`, with all its dead entries.
        let changed: [[SQLRow]] = try connection.query(each: endings) {
            """
            UPDATE orders SET status = \($0.status.rawValue), ended_at = \($0.time),
                reason = CASE WHEN \($0.status.rawValue) = 'cancelled' THEN COALESCE(reason, \($0.reason)) END
            WHERE id = \($0.id) AND status <> 'confirmed' AND status <> 'cancelled'
            RETURNING user_id, total, currency, reason
            """
        }
        var events: [OrderEvent] = []
        var unpaid: [OrderEvent] = []
        for (ending, rows) in zip(endings, changed) {
            guard let row = rows.first else { continue }
            let event = try OrderEvent(
                kind: ending.status == .confirmed ? .confirmed : .cancelled, orderID: ending.id,
                userID: row.decode(at: 0), time: ending.time, total: row.decode(at: 1), currency: row.decode(at: 2),
                reason: row.decode(at: 3, as: String?.self), trace: ending.trace)
            events.append(event)
            if ending.isUnpaid { unpaid.append(event) }
        }
        try connection.execute(each: unpaid) {
            """
            INSERT INTO unpaid_orders (user_id, order_id, noted_at) VALUES (\($0.userID), \($0.orderID), \($0.time))
            ON CONFLICT (user_id, order_id) DO NOTHING
            """
        }
        return events
    }
}
