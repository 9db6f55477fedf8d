/// A refund returns the money, optionally restocks, and then cancels the order, which stays confirmed until then.
extension AuditExcerpt {
    /// The confirmed orders, without those whose open refund has already returned the money.
    var paidOrders: [Order] { confirmedOrders(returned: ledger.filter { $0.amount < 0 }.map(\.orderID)) }

    /// The orders whose units count as sold: the confirmed ones, unless an open refund has already returned the stock, and
    /// those that were refunded without a restock.
    var soldOrders: [Order] {
        let released: [String] = reservations.filter { $0.state == "released" }.map(\.orderID)
        return confirmedOrders(returned: released.filter { refunds[$0]?.restocks == true })
            + orders.filter(isRefundedWithoutRestock)
    }

    func isRefundedWithoutRestock(_ order: Order) -> Bool {
        order.status == "cancelled" && refunds[order.id]?.restocks == false
    }

    func isRefunded(_ order: Order) -> Bool { order.isDuplicate || refunds[order.id]?.isOpen == false }

    func checkRefunds(_ orders: [String: Order]) -> [Discrepancy] {
        let missing: [Discrepancy] = self.orders.filter { $0.claimsRefund && !isRefunded($0) }.map {
            Discrepancy(subject: "order \($0.id)", text: "is marked as refunded, but has no completed refund")
        }
        let wrong: [Discrepancy] = refunds.sorted { $0.key < $1.key }.compactMap { id, refund in
            let subject = "refund \(id)"
            guard let order = orders[id] else { return Discrepancy(subject: subject, text: "has no order") }
            let state = refund.isOpen ? "open" : "done"
            guard order.status == (refund.isOpen ? "confirmed" : "cancelled") else {
                return Discrepancy(subject: subject, text: "is \(state), but its order is \(order.status)")
            }
            return refund.hasJob ? nil : Discrepancy(subject: subject, text: "is open, but has no job")
        }
        return missing + wrong
    }

    private func confirmedOrders(returned: [String]) -> [Order] {
        let refunding = Set(returned.filter { refunds[$0]?.isOpen == true })
        return orders.filter { $0.status == "confirmed" && !refunding.contains($0.id) }
    }
}
