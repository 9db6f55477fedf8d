import ApusMessaging
import ApusSQL

/// The order service's tables. Every statement about orders is here and in its extensions.
///
/// The transaction that gives an order a status also adds its event to the outbox.
struct OrderStore: Sendable {
    let database: any SQLDatabase

    static let migrations = tables + Outbox.migrations + [saleTables, OrderDraft.migration]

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

    /// An attempt to order that a client has given a name.
    struct Attempt: Sendable {
        let key: IdempotencyKey
        /// Of the card, to tell a repetition from another request under the same key.
        let fingerprint: [UInt8]
    }

    enum Insertion: Sendable {
        case inserted
        /// The user's key has an order already.
        case exists(Order, fingerprint: [UInt8])
    }

    /// Writes the order unless its key has one already. Part of the caller's transaction.
    ///
    /// - Parameter slot: nil in a shop without shards, which has no such column.
    static func insert(_ order: Order, attempt: Attempt?, slot: Int? = nil, in connection: any SQLConnection) throws
        -> Insertion
    {
        let (column, value): (SQLQuery, SQLQuery) = slot == nil ? ("", "") : (", slot", ", \(slot)")
        let inserted = try connection.execute(
            """
            INSERT INTO orders
                (id, user_id, status, total, currency, idempotency_key, fingerprint, created_at\(column))
            VALUES (\(order.id), \(order.userID), \(order.status.rawValue), \(order.total), \(order.currency),
                \(attempt?.key.text), \(attempt?.fingerprint), \(order.createdAt)\(value))
            ON CONFLICT (user_id, idempotency_key) DO NOTHING
            """)
        guard inserted == 1 else {
            guard let attempt, let found = try find(user: order.userID, key: attempt.key, in: connection) else {
                throw SQLError(.uniqueViolation, "an order was rejected as a duplicate, but its key has no order")
            }
            return .exists(found.order, fingerprint: found.fingerprint)
        }
        for (position, line) in order.lines.enumerated() {
            try connection.execute(
                """
                INSERT INTO order_lines (order_id, position, product_id, name, unit_price, quantity, total)
                VALUES (\(order.id), \(position), \(line.productID), \(line.name), \(line.unitPrice),
                    \(line.quantity), \(line.total))
                """)
        }
        try OrderEvent(
            kind: .placed, orderID: order.id, userID: order.userID, time: order.createdAt, total: order.total,
            currency: order.currency, lines: order.lines
        ).addToOutbox(in: connection)
        return .inserted
    }

    /// Ends the order as sold. Doing it twice is doing it once; an order that was cancelled stays so.
    func confirm(_ id: String, at now: Int64) async throws {
        try await database.transaction { try Self.confirm(id, at: now, in: $0) }
    }

    static func confirm(_ id: String, at now: Int64, in connection: any SQLConnection) throws {
        try end(id, as: .confirmed, reason: "NULL", at: now, in: connection)
    }

    /// Ends the order as not sold, for the reason noted before, else for `reason`.
    func cancel(_ id: String, reason: String, at now: Int64) async throws {
        try await database.transaction { try Self.cancel(id, reason: reason, at: now, in: $0) }
    }

    static func cancel(_ id: String, reason: String, at now: Int64, in connection: any SQLConnection) throws {
        try end(id, as: .cancelled, reason: "COALESCE(reason, \(reason))", at: now, in: connection)
    }

    /// Cancels an order that was confirmed, once its money and its goods are back.
    func revoke(_ id: String, reason: String, at now: Int64) async throws {
        try await database.transaction {
            try Self.end(id, from: .confirmed, as: .cancelled, reason: "\(reason)", at: now, in: $0)
        }
    }

    /// Writes down that the order was refused, before anything is undone for it: it never goes forward again.
    func note(_ refusal: OrderRefusal, for id: String) async throws {
        try await database.execute(
            """
            UPDATE orders SET reason = COALESCE(reason, \(refusal.reason))
            WHERE id = \(id) AND status = 'pending'
            """)
    }

    /// The refusal that was noted; nil when there was none.
    func refusal(of id: String) async throws -> OrderRefusal? {
        try await database.read { connection in
            try connection.queryOne("SELECT reason FROM orders WHERE id = \(id)")?
                .decode("reason", as: String?.self).map(OrderRefusal.init)
        }
    }

    private static func end(
        _ id: String, from earlier: Order.Status = .pending, as status: Order.Status, reason: SQLQuery, at now: Int64,
        in connection: any SQLConnection
    ) throws {
        let ended = try connection.queryOne(
            """
            UPDATE orders SET status = \(status.rawValue), reason = \(reason), ended_at = \(now)
            WHERE id = \(id) AND status = \(earlier.rawValue) RETURNING user_id, total, currency, reason
            """)
        guard let ended else { return try expect(status, id, in: connection) }
        try OrderEvent(
            kind: status == .confirmed ? .confirmed : .cancelled, orderID: id, userID: ended.decode("user_id"),
            time: now, total: ended.decode("total"), currency: ended.decode("currency"),
            reason: ended.decode("reason", as: String?.self)
        ).addToOutbox(in: connection)
    }

    private static func expect(_ status: Order.Status, _ id: String, in connection: any SQLConnection) throws {
        let found = try connection.queryValue("SELECT status FROM orders WHERE id = \(id)", as: String.self)
        guard found == status.rawValue else { throw OrderConflict(id: id, found: found, wanted: status) }
    }
}

/// An order was to end one way and had ended another. It cannot happen, and must not be passed over if it does.
struct OrderConflict: Error, CustomStringConvertible {
    let id: String
    let found: String?
    let wanted: Order.Status

    var description: String { "order \(id) is \(found ?? "missing") and cannot become \(wanted.rawValue)" }
}
