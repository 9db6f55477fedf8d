import ApusApp

/// Removes the personal data from the orders of a deleted account. The orders and their amounts stay.
struct OrderEraser: Sendable {
    private static let pageSize: Int = 200

    let store: OrderStore
    /// Nil for a standalone shop.
    let shared: (any SharedOrders)?
    let payments: Peer

    /// - Throws: `Problem` 409 while an order or a refund is open, because it may still write such data.
    func forget(_ user: String) async throws {
        let isOpen: Bool = try await store.database.transaction { try Self.erase(user, in: $0) }
        var last: String?
        repeat {
            let ids: [String] = try await store.orders(of: user, before: last, limit: Self.pageSize).map(\.id)
            if !ids.isEmpty { _ = try await payments.call(PaymentRPC.forget, .init(userID: user, orderIDs: ids)) }
            last = ids.last
        } while last != nil
        try await shared?.forget(user)
        if isOpen { throw Problem.conflict("The user has an open order.") }
    }

    /// Returns the reason of a cancellation without the merchant's words, and the card's digits that old orders have.
    static func anonymized(_ reason: String) -> String {
        if reason.hasPrefix("The card ending in") { return "The card was declined." }
        let isMerchants: Bool = reason.hasPrefix(Refund.reasonPrefix) && !reason.hasPrefix(Refund.duplicateReason)
        return isMerchants ? Refund.orderReason(nil) : reason
    }

    /// Returns whether a draft, an order or a refund of the user is still open.
    private static func erase(_ user: String, in connection: any SQLConnection) throws -> Bool {
        let own: SQLQuery = "FROM orders WHERE user_id = \(user)"
        try connection.execute("DELETE FROM order_addresses WHERE user_id = \(user)")
        try connection.execute("DELETE FROM unpaid_orders WHERE user_id = \(user)")
        try connection.execute(
            "UPDATE orders SET fingerprint = \([UInt8]([0])) WHERE user_id = \(user) AND fingerprint IS NOT NULL")
        try connection.execute(
            "UPDATE refunds SET reason = NULL WHERE ended_at IS NOT NULL AND order_id IN (SELECT id \(own))")
        for row in try connection.query("SELECT id, reason \(own) AND reason IS NOT NULL") {
            let old: String = try row.decode(at: 1)
            let new: String = anonymized(old)
            if new != old { try connection.execute("UPDATE orders SET reason = \(new) WHERE id = \(row.values[0])") }
        }
        let open: SQLRow? = try connection.queryOne(
            """
            SELECT 1 FROM order_drafts WHERE user_id = \(user) UNION ALL
            SELECT 1 \(own) AND status = 'pending' UNION ALL
            SELECT 1 FROM refunds WHERE ended_at IS NULL AND order_id IN (SELECT id \(own)) LIMIT 1
            """)
        return open != nil
    }
}
