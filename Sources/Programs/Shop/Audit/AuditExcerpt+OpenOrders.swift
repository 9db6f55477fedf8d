extension AuditExcerpt {
    /// Removes the orders whose sagas are in progress, with all their records.
    mutating func leaveOutOpenOrders() {
        let open = Set(sagas.filter { ["running", "compensating"].contains($0.phase) }.map(\.id))
            .intersection(orders.map(\.id)).union(drafts.keys)
        reservationsLeftOut += reservations.filter { open.contains($0.orderID) }
        refunds = refunds.filter { !open.contains($0.key) }
        reservations.removeAll { open.contains($0.orderID) }
        charges.removeAll { open.contains($0.orderID) }
        ledger.removeAll { open.contains($0.orderID) }
        checkouts.removeAll { open.contains($0.orderID) }
        orders.removeAll { open.contains($0.id) }
        sagas.removeAll { open.contains($0.id) }
        ordersLeftOut = open.count
    }
}
