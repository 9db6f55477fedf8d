import ApusApp
import ApusPlacement

extension Books {
    /// Combines the excerpts of all partitions, without the copies that a resharding has made, and checks where each row is.
    init(combining partitions: [Int: Books], by map: PartitionMap) {
        let first = partitions[1] ?? Books()
        guard !map.partitions.isEmpty else {
            self = first
            return
        }
        let stock = PartitionedStock(partitions.mapValues(\.pools))
        self.init(products: first.products.map(stock.total))
        damages = stock.discrepancies
        let sorted = partitions.sorted { $0.key < $1.key }
        var buyers: [String: String] = [:]
        for (_, books) in sorted {
            for order in books.orders { buyers[order.id] = order.userID }
            buyers.merge(books.drafts) { known, _ in known }
        }
        for (number, books) in sorted {
            var misplaced: [Discrepancy] = []
            // A row without a buyer counts, so that the other checks report that it has no order.
            func counts(_ kind: String, _ id: String, of buyer: String? = nil) -> Bool {
                guard let buyer = buyer ?? buyers[id], let home = map.partition(of: buyer), home != number else {
                    return true
                }
                guard !map.isCopy(buyer, in: number) else { return false }
                misplaced.add("\(kind) \(id)", "is in partition \(number), but its buyer is in \(home)")
                return true
            }
            let own = books.orders.filter { counts("order", $0.id, of: $0.userID) }
            orderCounts[number] = own.count
            orders += own
            sagas += books.sagas.filter { counts("saga", $0.id) }
            drafts.merge(books.drafts.filter { counts("draft", $0.key, of: $0.value) }) { known, _ in known }
            carts += books.carts.filter { counts("cart", $0, of: $0) }
            checkouts += books.checkouts.filter { counts("checkout", $0.orderID, of: $0.userID) }
            reservations += books.reservations.filter { counts("reservation", $0.orderID) }
            charges += books.charges.filter { counts("charge", $0.orderID) }
            ledger += books.ledger.filter { counts("ledger entry", $0.orderID) }
            refunds.merge(books.refunds.filter { counts("refund", $0.key) }) { known, _ in known }
            watermarks.merge(books.watermarks, uniquingKeysWith: max)
            // A partition's counters include the copies, and its retired units do not move.
            var balance = books.committedUnits.mapValues(Int64(0).subtracting)
            for product in books.products { balance[product.id, default: 0].add(product.sold) }
            soldBalances[number] = balance
            damages += books.damages + misplaced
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
