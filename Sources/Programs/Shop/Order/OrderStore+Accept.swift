import ApusApp
import ApusObservability

/// The statements that accept new orders. Each function takes at most one order of each user.
extension OrderStore {
    /// A class, because it is passed through several queues.
    final class NewOrder: Sendable {
        let order: Order
        let attempt: Attempt?
        let limits: BuyerLimits
        /// The order's position in the queue, or nil if it starts immediately.
        let place: QueueEstimate.Place?
        let address: Address?
        /// Also true if `address` is nil because the order's draft has already stored it.
        let hasAddress: Bool
        let trace: TraceContext? = TraceContext.active

        init(
            order: Order, attempt: Attempt? = nil, limits: BuyerLimits = BuyerLimits(),
            place: QueueEstimate.Place? = nil, address: Address? = nil, hasStoredAddress: Bool = false
        ) {
            self.order = order
            self.attempt = attempt
            self.limits = limits
            self.place = place
            self.address = address
            hasAddress = address != nil || hasStoredAddress
        }
    }

    /// The reason why a new order is not inserted.
    indirect enum Obstacle: Error {
        /// The user has a draft, which must be settled first.
        case draft(OrderDraft)
        /// The user's key has an order already.
        case exists(Order, fingerprint: [UInt8])
        /// The order would exceed one of the `BuyerLimits`.
        case limited(Problem)
    }

    static func obstacles(to orders: [NewOrder], in connection: any SQLConnection) throws -> [Obstacle?] {
        // No key is empty. With a plain equality, PostgreSQL plans an empty table with `orders_by_user`, and then reads all
        // orders of the user. Only `orders_by_key` has this sort order.
        let matches = try connection.query(each: orders) {
            """
            SELECT 1 FROM order_drafts WHERE user_id = \($0.order.userID) UNION ALL
            SELECT 1 FROM (SELECT idempotency_key FROM orders WHERE user_id = \($0.order.userID)
                AND idempotency_key >= \($0.attempt?.key.text ?? "") ORDER BY idempotency_key LIMIT 1) AS nearest
            WHERE idempotency_key = \($0.attempt?.key.text ?? "")
            """
        }
        var found = try zip(orders, matches).map { $1.isEmpty ? nil : try predecessor(of: $0, in: connection) }
        let limited = orders.indices.filter { found[$0] == nil && orders[$0].limits != BuyerLimits() }
        let rejections = try BuyerLimits.rejections(of: limited.map { orders[$0] }, in: connection)
        for (index, rejection) in zip(limited, rejections) { found[index] = rejection.map { .limited($0) } }
        return found
    }

    private static func predecessor(of new: NewOrder, in connection: any SQLConnection) throws -> Obstacle? {
        if let draft = try OrderDraft.find(of: new.order.userID, in: connection) { return .draft(draft) }
        return try new.attempt.flatMap { try find(user: new.order.userID, key: $0.key, in: connection) }
            .map { .exists($0.order, fingerprint: $0.fingerprint) }
    }

    static func insert(_ orders: [NewOrder], in connection: any SQLConnection) throws {
        try connection.execute(each: orders, insertion)
        let lines = orders.flatMap { new in
            new.order.lines.enumerated().map { (orderID: new.order.id, position: $0, line: $1) }
        }
        let places = orders.compactMap { new in new.place.map { (orderID: new.order.id, place: $0) } }
        try connection.execute(each: lines) {
            """
            INSERT INTO order_lines (order_id, position, product_id, name, unit_price, quantity, total)
            VALUES (\($0.orderID), \($0.position), \($0.line.productID), \($0.line.name), \($0.line.unitPrice),
                \($0.line.quantity), \($0.line.total))
            """
        }
        try connection.execute(each: places) {
            """
            INSERT INTO order_places (order_id, position, wait_ms)
            VALUES (\($0.orderID), \($0.place.position), \($0.place.waitMilliseconds))
            """
        }
        try insertAddresses(of: orders, in: connection)
    }

    private static func insertion(of new: NewOrder) -> SQLQuery {
        let order = new.order
        return """
            INSERT INTO orders (id, user_id, status, total, currency, idempotency_key, fingerprint, created_at)
            VALUES (\(order.id), \(order.userID), \(order.status.rawValue), \(order.total), \(order.currency),
                \(new.attempt?.key.text), \(new.attempt?.fingerprint), \(order.createdAt))
            """
    }
}
