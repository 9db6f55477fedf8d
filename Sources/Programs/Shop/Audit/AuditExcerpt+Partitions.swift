import ApusApp
import ApusPlacement

extension AuditExcerpt {
    /// Combines the excerpts of all partitions, skips the copies made by a resharding, and reports misplaced rows.
    init(combining partitions: [Int: AuditExcerpt], by map: PartitionMap) {
        let first = partitions[1] ?? AuditExcerpt()
        guard !map.partitions.isEmpty else {
            self = first
            return
        }
        let stock = PartitionedStock(partitions.mapValues(\.pools))
        self.init(products: first.products.map(stock.total))
        damages = stock.discrepancies
        let sorted = partitions.sorted { $0.key < $1.key }
        var buyers: [String: String] = [:]
        for (_, excerpt) in sorted {
            for order in excerpt.orders { buyers[order.id] = order.userID }
            buyers.merge(excerpt.drafts) { known, _ in known }
        }
        for (number, excerpt) in sorted {
            var misplaced: [Discrepancy] = []
            // A row without a buyer is included, so that the other checks report that it has no order.
            func counts(_ kind: String, _ id: String, of buyer: String? = nil) -> Bool {
                guard let buyer = buyer ?? buyers[id], let home = map.partition(of: buyer), home != number else {
                    return true
                }
                guard !map.isCopy(buyer, in: number) else { return false }
                misplaced.add("\(kind) \(id)", "is in partition \(number), but its buyer is in \(home)")
                return true
            }
            let own = excerpt.orders.filter { counts("order", $0.id, of: $0.userID) }
            orderCounts[number] = own.count
            orders += own
            sagas += excerpt.sagas.filter { counts("saga", $0.id) }
            drafts.merge(excerpt.drafts.filter { counts("draft", $0.key, of: $0.value) }) { known, _ in known }
            carts += excerpt.carts.filter { counts("cart", $0, of: $0) }
            checkouts += excerpt.checkouts.filter { counts("checkout", $0.orderID, of: $0.userID) }
            reservations += excerpt.reservations.filter { counts("reservation", $0.orderID) }
            charges += excerpt.charges.filter { counts("charge", $0.orderID) }
            ledger += excerpt.ledger.filter { counts("ledger entry", $0.orderID) }
            refunds.merge(excerpt.refunds.filter { counts("refund", $0.key) }) { known, _ in known }
            watermarks.merge(excerpt.watermarks, uniquingKeysWith: max)
            // A partition's counters include the copies, and its retired units do not move.
            var balance = excerpt.committedUnits.mapValues(Int64(0).subtracting)
            for product in excerpt.products { balance[product.id, default: 0].add(product.sold) }
            soldBalances[number] = balance
            damages += excerpt.damages + misplaced
        }
    }

    static func checkSlots(_ map: PartitionMap) -> [Discrepancy] {
        guard !map.partitions.isEmpty else { return [] }
        return (0..<PartitionRoute.slotCount).compactMap { slot in
            let numbers = map.partitions(ofSlot: slot).map { "\($0)" }
            guard numbers.count != 1 else { return nil }
            let text = numbers.isEmpty ? "no partition" : "the partitions \(numbers.joined(separator: ", "))"
            return Discrepancy(subject: "slot \(slot)", text: "is in \(text)")
        }
    }
}
