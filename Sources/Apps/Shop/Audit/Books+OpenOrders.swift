extension Books {
    /// Takes out the orders whose sagas are under way, with all that they have done so far.
    mutating func leaveOutOpenOrders() {
        let open = Set(sagas.filter { ["running", "compensating"].contains($0.phase) }.map(\.id))
            .intersection(orders.map(\.id)).union(drafts.keys)
        var (held, sold): (Quantities, Quantities) = ([:], [:])
        for reservation in reservations where open.contains(reservation.orderID) {
            if reservation.state == "held" { held.add(reservation.quantities) }
            if reservation.state == "committed" { sold.add(reservation.quantities) }
        }
        products = products.map {
            let (held, sold) = (held[$0.id] ?? 0, sold[$0.id] ?? 0)
            return Product(
                id: $0.id, initial: $0.initial, available: $0.available.adding(held).adding(sold),
                reserved: $0.reserved.subtracting(held), sold: $0.sold.subtracting(sold))
        }
        reservations.removeAll { open.contains($0.orderID) }
        charges.removeAll { open.contains($0.orderID) }
        ledger.removeAll { open.contains($0.orderID) }
        checkouts.removeAll { open.contains($0.orderID) }
        orders.removeAll { open.contains($0.id) }
        sagas.removeAll { open.contains($0.id) }
        ordersLeftOut = open.count
    }
}
