import ApusApp
import ApusCRDT

extension ORMap<String, ORCounter> {
    /// The visible quantities by product. What a merge adds beyond a cart's limits is hidden until there is room.
    private var shown: [String: Int64] {
        let lines = values.mapValues { Swift.min($0.value, Cart.maxQuantity) }.filter { $0.value > 0 }
        return Dictionary(
            uniqueKeysWithValues: lines.sorted { $0.key < $1.key }.prefix(Cart.maxLines).map { ($0.key, $0.value) })
    }

    func isShown(by cart: Cart) -> Bool {
        shown == Dictionary(uniqueKeysWithValues: cart.lines.map { ($0.productID, $0.quantity) })
    }

    /// Applies the difference between `shown` and `cart`.
    mutating func adopt(_ cart: Cart, at replica: ReplicaID) {
        var before = shown
        for line in cart.lines {
            let had = before.removeValue(forKey: line.productID) ?? 0
            guard line.quantity != had else { continue }
            update(line.productID) { counter in
                if line.quantity < had { counter.clear() }
                counter.add(line.quantity < had ? line.quantity : line.quantity - had, at: replica)
            }
        }
        for product in before.keys { remove(product) }
    }

    /// Writes this value to the rows of a cart, and returns the cart's version. Remaining lines keep their order.
    @discardableResult
    func show(asCartOf userID: String, _ connection: any SQLConnection) throws -> Int64 {
        var repository = try CartRepository(of: [userID], connection)
        let wanted = shown
        let present = Dictionary(uniqueKeysWithValues: repository.entries[0].rows.map { ($0.productID, $0.quantity) })
        if present != wanted {
            for product in present.keys where wanted[product] == nil { repository.remove(product, from: 0) }
            for (product, quantity) in wanted.sorted(by: <) where present[product] != quantity {
                repository.put(product, quantity: quantity, in: 0)
            }
            repository.advance(0)
            try repository.save()
        }
        return repository.entries[0].version
    }
}
