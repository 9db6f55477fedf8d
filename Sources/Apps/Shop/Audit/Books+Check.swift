extension Books {
    /// Every place where the books are wrong; none when all of them agree.
    func discrepancies() -> [Discrepancy] {
        let orders = Dictionary(self.orders.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return damages + checkOrders() + checkKeys() + checkSagas(orders) + checkStock() + checkReservations(orders)
            + checkMoney(orders) + checkBalance() + checkCharges(orders) + checkCheckouts(orders)
    }

    private func checkOrders() -> [Discrepancy] {
        var found: [Discrepancy] = []
        var seen: Set<String> = []
        for order in orders {
            let subject = "order \(order.id)"
            if !seen.insert(order.id).inserted { found.append(.init(subject: subject, text: "exists twice")) }
            if order.status == "pending" { found.append(.init(subject: subject, text: "is still pending")) }
            if order.quantities.isEmpty { found.append(.init(subject: subject, text: "has no lines")) }
            if order.lineTotal != order.total {
                found.append(
                    .init(
                        subject: subject,
                        text: "its total is \(Self.amount(order.total, in: order.currency)), "
                            + "but its lines add up to \(Self.amount(order.lineTotal, in: order.currency))")
                )
            }
            if !users.contains(order.userID) {
                found.append(.init(subject: subject, text: "belongs to user \(order.userID), who does not exist"))
            }
        }
        return found
    }

    func checkKeys() -> [Discrepancy] {
        struct Key: Hashable {
            let user: String
            let key: String
        }
        var first: [Key: String] = [:]
        var found: [Discrepancy] = []
        for order in orders {
            guard let text = order.idempotencyKey else { continue }
            let key = Key(user: order.userID, key: text)
            guard let earlier = first[key] else {
                first[key] = order.id
                continue
            }
            found.append(
                .init(subject: "order \(order.id)", text: "has the same Idempotency-Key '\(text)' as order \(earlier)"))
        }
        return found
    }

    private func checkSagas(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        var known: Set<String> = []
        for saga in sagas {
            known.insert(saga.id)
            let subject = "saga \(saga.id)"
            guard let order = orders[saga.id] else {
                found.append(.init(subject: subject, text: "has no order"))
                continue
            }
            switch (saga.phase, order.status) {
            case ("succeeded", "confirmed"), ("compensated", "cancelled"): break
            case ("succeeded", "cancelled") where order.isDuplicate: break
            case ("succeeded", _), ("compensated", _):
                found.append(.init(subject: subject, text: "\(saga.phase), but its order is \(order.status)"))
            default: found.append(.init(subject: subject, text: "is unfinished (\(saga.phase))"))
            }
        }
        // The sagas of orders that ended long ago have been tidied away.
        for order in self.orders where order.status == "pending" && !known.contains(order.id) {
            found.append(.init(subject: "order \(order.id)", text: "is pending, but has no saga"))
        }
        return found
    }

    private func checkStock() -> [Discrepancy] {
        var reserved: Quantities = [:]
        var committed: Quantities = [:]
        for reservation in reservations {
            switch reservation.state {
            case "held": reserved.add(reservation.quantities)
            case "committed": committed.add(reservation.quantities)
            default: break
            }
        }
        let ordered = soldByOrders
        var found: [Discrepancy] = []
        for product in products {
            found += product.discrepancies(held: reserved[product.id] ?? 0, committed: committed[product.id] ?? 0)
            found += product.compare(product.sold, "sold", ordered[product.id] ?? 0, "the sum of confirmed orders")
        }
        let known = Set(products.map(\.id))
        for id in ordered.keys.sorted() where !known.contains(id) {
            found.append(.init(subject: "product \(id)", text: "was sold, but is unknown to the inventory"))
        }
        return found
    }

    func checkReservations(_ orders: [String: Order]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        var committed: Set<String> = []
        for reservation in reservations {
            var subject: String { "reservation \(reservation.orderID)" }
            guard let order = orders[reservation.orderID] else {
                found.append(.init(subject: subject, text: "has no order"))
                continue
            }
            switch (reservation.state, order.status) {
            case ("held", "pending"): break
            case ("held", _):
                found.append(.init(subject: subject, text: "holds stock for an order that is \(order.status)"))
            case ("committed", "confirmed"):
                committed.insert(order.id)
                if reservation.quantities != order.quantities {
                    found.append(.init(subject: subject, text: "has other lines than its order"))
                }
            case ("committed", "pending"): break
            case ("committed", _):
                found.append(.init(subject: subject, text: "has sold stock, but its order is \(order.status)"))
            default: break
            }
        }
        for order in self.orders where order.status == "confirmed" && !committed.contains(order.id) {
            found.append(.init(subject: "order \(order.id)", text: "is confirmed, but no stock was sold for it"))
        }
        return found
    }
}

extension Books.Product {
    /// - Parameters:
    ///   - held: its pieces in open reservations.
    ///   - committed: its pieces in committed ones.
    func discrepancies(held: Int64, committed: Int64) -> [Discrepancy] {
        let oversold = Discrepancy(subject: "product \(id)", text: "is oversold: \(available) are available")
        return (available < 0 ? [oversold] : [])
            + compare(initial, "initial stock", available.adding(reserved).adding(sold), "available + reserved + sold")
            + compare(reserved, "reserved", held, "the sum of open reservations")
            + compare(sold, "sold", committed, "the sum of committed reservations")
    }

    fileprivate func compare(_ left: Int64, _ leftName: String, _ right: Int64, _ rightName: String) -> [Discrepancy] {
        left == right ? [] : [.init(subject: "product \(id)", text: "\(leftName) is \(left), \(rightName) is \(right)")]
    }
}

extension Books {
    /// The pieces that confirmed orders have bought, by product.
    var soldByOrders: Quantities {
        var sold: Quantities = [:]
        for order in orders where order.status == "confirmed" { sold.add(order.quantities) }
        return sold
    }
}

extension Books.Quantities {
    mutating func add(_ other: Books.Quantities) {
        for (product, quantity) in other { self[product, default: 0].add(quantity) }
    }
}
