import ApusApp
import ApusObservability

/// The order service's tables. Every statement about orders is here and in its extensions.
///
/// The transaction that gives an order a status also adds its event to the outbox.
struct OrderStore: Sendable {
    let database: any SQLDatabase
    /// The partition that has the database; nil for data without partitions.
    var partition: Partition?

    static let migrations =
        tables + Outbox.migrations + [saleTables, OrderDraft.migration, addressMigration, refundMigration]
        + [Outbox.setAsideMigration, restockMigration]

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

    final class Ending: Sendable {
        let id: String
        /// Milliseconds since 1970.
        let time: Int64
        let trace = TraceContext.active

        init(id: String, time: Int64) {
            self.id = id
            self.time = time
        }
    }

    /// Confirms orders. It is idempotent.
    ///
    /// - Throws: `AppError` for an order that was cancelled.
    @Sendable static func confirm(_ endings: [Ending], in connection: any SQLConnection) throws {
        // "status = 'pending'" would let PostgreSQL join by a scan of `orders_pending`, with all its dead entries.
        try end(endings, as: .confirmed, in: connection) {
            """
            UPDATE orders SET status = 'confirmed', reason = NULL, ended_at = \($0.time)
            WHERE id = \($0.id) AND status <> 'confirmed' AND status <> 'cancelled'
            RETURNING user_id, total, currency, reason
            """
        }
    }

    /// Cancels the order. `reason` is used only if no rejection has been recorded.
    func cancel(_ id: String, reason: String, at now: Int64) async throws {
        try await database.transaction { try Self.cancel(id, reason: reason, at: now, in: $0) }
    }

    static func cancel(_ id: String, reason: String, at now: Int64, in connection: any SQLConnection) throws {
        try end([Ending(id: id, time: now)], as: .cancelled, in: connection) {
            """
            UPDATE orders SET status = 'cancelled', reason = COALESCE(reason, \(reason)), ended_at = \($0.time)
            WHERE id = \($0.id) AND status = 'pending' RETURNING user_id, total, currency, reason
            """
        }
    }

    /// Records a rejection before any compensation runs, so that the saga never moves forward again.
    func recordRejection(_ reason: String, of id: String) async throws {
        try await database.execute(
            "UPDATE orders SET reason = COALESCE(reason, \(reason)) WHERE id = \(id) AND status = 'pending'")
    }

    func rejection(of id: String) async throws -> String? {
        try await database.read { connection in
            try connection.queryOne("SELECT reason FROM orders WHERE id = \(id)")?.decode("reason", as: String?.self)
        }
    }

    /// - Parameter update: returns the user, total, currency and reason of an order that it has changed.
    static func end(
        _ endings: [Ending], as status: Order.Status, isRefund: Bool = false, in connection: any SQLConnection,
        update: (Ending) -> SQLQuery
    ) throws {
        var events: [OrderEvent] = []
        events.reserveCapacity(endings.count)
        for (ending, rows) in zip(endings, try connection.query(each: endings, update)) {
            guard let row = rows.first else {
                try expect(status, ending.id, in: connection)
                continue
            }
            events.append(
                try OrderEvent(
                    kind: status == .confirmed ? .confirmed : .cancelled, orderID: ending.id, userID: row.decode(at: 0),
                    time: ending.time, total: row.decode(at: 1), currency: row.decode(at: 2),
                    reason: row.decode(at: 3, as: String?.self), refund: isRefund ? true : nil, trace: ending.trace))
        }
        try OrderEvent.addToOutbox(events, in: connection)
    }

    private static func expect(_ status: Order.Status, _ id: String, in connection: any SQLConnection) throws {
        let found = try connection.queryValue("SELECT status FROM orders WHERE id = \(id)", as: String.self)
        // This should be impossible, so it must not be ignored.
        if found != status.rawValue {
            throw AppError("order \(id) is \(found ?? "missing") and cannot become \(status.rawValue)")
        }
    }
}
