extension AuditExcerpt {
    var ordersByID: [String: Order] { Dictionary(orders.map { ($0.id, $0) }) { first, _ in first } }

    func checkOrders() -> [Discrepancy] {
        var found: [Discrepancy] = []
        var seen: Set<String> = []
        for order in orders {
            let subject = "order \(order.id)"
            if !seen.insert(order.id).inserted { found.add(subject, "exists twice") }
            if order.status == "pending" { found.add(subject, "is still pending") }
            if order.quantities.isEmpty { found.add(subject, "has no lines") }
            if order.lineTotal != order.total {
                found.add(
                    subject,
                    "its total is \(Self.amount(order.total, in: order.currency)), "
                        + "but its lines add up to \(Self.amount(order.lineTotal, in: order.currency))")
            }
            if !users.contains(order.userID) {
                found.add(subject, "belongs to user \(order.userID), who does not exist")
            }
        }
        return found
    }

    func checkKeys() -> [Discrepancy] {
        var first: [[String]: String] = [:]
        var found: [Discrepancy] = []
        for order in orders {
            guard let text = order.idempotencyKey else { continue }
            let key: [String] = [order.userID, text]
            guard let earlier = first[key] else {
                first[key] = order.id
                continue
            }
            found.add("order \(order.id)", "has the same Idempotency-Key '\(text)' as order \(earlier)")
        }
        return found
    }

    func checkSagas(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        let known: Set<String> = Set(sagas.map(\.id))
        for saga in sagas {
            let subject = "saga \(saga.id)"
            guard let order = orders[saga.id] else { continue }
            switch (saga.phase, order.status) {
            case ("succeeded", "confirmed"), ("compensated", "cancelled"): break
            case ("succeeded", "cancelled") where isRefunded(order): break
            case ("succeeded", _), ("compensated", _):
                found.add(subject, "\(saga.phase), but its order is \(order.status)")
            default: found.add(subject, "is unfinished (\(saga.phase))")
            }
        }
        // The sagas of orders that ended long ago have been removed.
        for order in self.orders where order.status == "pending" && !known.contains(order.id) {
            found.add("order \(order.id)", "is pending, but has no saga")
        }
        return found
    }

    func checkReservations(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        var committed: Set<String> = []
        for reservation in reservations {
            var subject: String { "reservation \(reservation.orderID)" }
            guard let order = orders[reservation.orderID] else {
                found.add(subject, "has no order")
                continue
            }
            switch (reservation.state, order.status) {
            case ("held", "pending"): break
            case ("held", _):
                found.add(subject, "holds stock for an order that is \(order.status)")
            case ("committed", let status) where status == "confirmed" || isRefundedWithoutRestock(order):
                committed.insert(order.id)
                if reservation.quantities != order.quantities { found.add(subject, "has other lines than its order") }
            case ("committed", "pending"): break
            case ("committed", _):
                found.add(subject, "has sold stock, but its order is \(order.status)")
            default: break
            }
        }
        let unsold: [Order] = soldOrders.filter { !committed.contains($0.id) }
        guard !unsold.isEmpty else { return found }
        let removed = removedByRetention(from: .inventory, existing: reservations.map(\.orderID))
        for order in unsold where !removed.contains(order.id) {
            let state: String = order.status == "confirmed" ? "is confirmed" : "was refunded without a restock"
            found.add("order \(order.id)", "\(state), but no stock was sold for it")
        }
        return found
    }

    /// Returns the orders whose record in `part` retention may have removed. It waits until an order's saga has expired.
    func removedByRetention(from part: ShopPart, existing: [String]) -> Set<String> {
        guard let watermark = watermarks[part] else { return [] }
        return Set(orders.map(\.id).filter { $0 <= watermark }).subtracting(existing + sagas.map(\.id))
    }

    /// The units of committed reservations, including those that retention has removed.
    var committedUnits: Quantities { retired.merging(reservations.units(in: "committed")) { $0.adding($1) } }
}

extension AuditExcerpt.Product {
    /// `held` and `committed` are the product's units in reservations of that state; `committed` is nil if unknown.
    func discrepancies(held: Int64, committed: Int64?) -> [Discrepancy] {
        let oversold = Discrepancy(subject: "product \(id)", text: "is oversold: \(available) are available")
        return (available < 0 ? [oversold] : [])
            + compare(initial, "initial stock", available.adding(reserved).adding(sold), "available + reserved + sold")
            + compare(reserved, "reserved", held, "the sum of open reservations")
            + compare(sold, "sold", committed ?? sold, "the sum of committed reservations")
    }

    func compare(_ left: Int64, _ leftName: String, _ right: Int64, _ rightName: String) -> [Discrepancy] {
        left == right ? [] : [.init(subject: "product \(id)", text: "\(leftName) is \(left), \(rightName) is \(right)")]
    }
}

extension [AuditExcerpt.Reservation] {
    func units(in state: String) -> AuditExcerpt.Quantities {
        reduce(into: [:]) { if $1.state == state { $0.add($1.quantities) } }
    }
}

extension AuditExcerpt.Quantities {
    mutating func add(_ other: AuditExcerpt.Quantities) {
        for (product, quantity) in other { self[product, default: 0].add(quantity) }
    }
}
