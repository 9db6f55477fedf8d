import ApusApp
import ApusCache

extension OrderService {
    /// Stores a refund and its job in one commit, and returns false if the order already has one.
    ///
    /// - Throws: as `OrderStore.insertRefund`.
    func refund(_ request: Refund.Request) async throws -> Bool {
        defer { justAccepted.remove(request.order.id) }
        return try await store.database.transaction { [app] sql in
            guard try OrderStore.insertRefund(request, at: app.clock.milliseconds, in: sql) else { return false }
            try app.enqueue(Refund.job, request.orderKey, key: request.order.id, in: sql)
            return true
        }
    }

    /// Returns the money, then the goods if that is wanted, and then cancels the order. Each part may be repeated.
    ///
    /// - Parameter shared: the orders of all sites; nil for a standalone shop.
    func completeRefund(of key: OrderRPC.OrderKey, shared: (any SharedOrders)?) async throws {
        guard let refund = try await store.openRefund(of: key.orderID) else { return }
        let order: Order = refund.order
        let reason: String = Refund.orderReason(refund.reason)
        do {
            if order.total > 0 { _ = try await payments.call(PaymentRPC.refund, key) }
            if refund.restock {
                let goods = InventoryRPC.Goods(orderID: order.id, userID: order.userID, lines: order.quantities)
                _ = try await inventory.call(InventoryRPC.takeBack, goods)
            }
        } catch let problem as Problem where problem.status < 500 {
            // A rejection would end the job, but the buyer is still owed the money.
            throw AppError("the refund of the order \(order.id) was rejected", cause: problem)
        }
        // Nothing would retry a failure after the commit.
        try await shared?.publishRefund(of: order.id, reason: reason, restocks: refund.restock)
        try await store.database.transaction { [now = clock.milliseconds] sql in
            guard try OrderStore.endRefund(of: order.id, reason: reason, at: now, in: sql) else { return }
            let event = OrderEvent(
                kind: .cancelled, orderID: order.id, userID: order.userID, time: now, total: order.total,
                currency: order.currency, reason: reason, refund: true)
            try Self.publish([event], in: sql)
        }
    }
}
