extension AuditExcerpt {
    /// Checks that charges minus refunds equal the total of each paid order, and zero for any other order.
    func checkMoney(_ orders: [String: Order]) -> [Discrepancy] {
        var kept: [String: Int64] = [:]
        var found: [Discrepancy] = []
        for entry in ledger {
            kept[entry.orderID, default: 0].add(entry.amount)
            guard let order = orders[entry.orderID] else {
                found.add(
                    "charge \(entry.orderID)",
                    "moved \(Self.amount(entry.amount, in: entry.currency)) for an order that does not exist")
                continue
            }
            if order.currency != entry.currency {
                found.add(
                    "order \(order.id)",
                    "is in \(order.currency), but \(Self.amount(entry.amount, in: entry.currency)) was moved for it")
            }
        }
        let paid = Set(paidOrders.map(\.id))
        for order in self.orders {
            let money = kept[order.id] ?? 0
            let due = order.status == "confirmed" && paid.contains(order.id) ? order.total : 0
            // A pending order may already have paid. That it is pending is reported separately.
            if order.status == "pending", money == order.total { continue }
            if money != due {
                found.add(
                    "order \(order.id)",
                    "is \(order.status): its balance should be \(Self.amount(due, in: order.currency)) "
                        + "and is \(Self.amount(money, in: order.currency))")
            }
        }
        return found
    }

    func checkCharges(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        let paid = Set(paidOrders.map(\.id))
        for charge in charges {
            let subject = "charge \(charge.orderID)"
            guard let order = orders[charge.orderID] else {
                found.add(subject, "has no order")
                continue
            }
            let isPaid = charge.state == "approved"
            if order.status != "pending", isPaid != paid.contains(order.id) {
                found.add(subject, "is \(charge.state), but its order is \(order.status)")
            } else if charge.state == "pending", order.status != "pending" {
                found.add(subject, "is waiting for the bank, but its order is \(order.status)")
            }
        }
        return found
    }

    /// Checks that each taken cart belongs to an order that was not cancelled and has the same lines.
    func checkCheckouts(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        var taken: Set<String> = []
        for checkout in checkouts {
            let subject = "checkout \(checkout.orderID)"
            guard let order = orders[checkout.orderID] else {
                found.add(subject, "took a cart for an order that does not exist")
                continue
            }
            if order.userID != checkout.userID { found.add(subject, "took the cart of a user who is not the order's") }
            switch (checkout.state, order.status) {
            case ("taken", "cancelled") where !isRefunded(order):
                found.add(subject, "was not undone, but its order is cancelled")
            case ("restored", "confirmed"):
                found.add(subject, "was undone, but its order is confirmed")
            case ("taken", _):
                taken.insert(order.id)
                if checkout.quantities != order.quantities { found.add(subject, "has other lines than its order") }
            default: break
            }
        }
        taken.formUnion(removedByRetention(from: .cart, existing: checkouts.map(\.orderID)))
        for order in self.orders where order.status == "confirmed" && !taken.contains(order.id) {
            found.add("order \(order.id)", "is confirmed, but no cart was taken for it")
        }
        return found
    }

    static func amount(_ minorUnits: Int64, in currency: String = Money.currency) -> String {
        Money(minorUnits).text(in: currency)
    }
}
