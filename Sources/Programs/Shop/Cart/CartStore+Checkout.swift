import ApusApp

extension CartStore {
    struct Checkout: Sendable {
        let orderID: String
        let userID: String
        /// The version of the cart that the order was made from.
        let version: Int64
        /// Milliseconds since 1970.
        let now: Int64
        /// The retention generation in which `RetentionGate` admitted this checkout.
        var generation: Int64?
    }

    enum CheckoutOutcome: GatedOutcome, Hashable, Sendable {
        /// The lines now belong to the order.
        case taken
        /// The cart has changed since the order read it, or is empty.
        case changed
        /// The order was compensated before its checkout arrived.
        case restored
        /// Another user's order has this identifier.
        case foreign
        /// Retention may have removed the order's checkout.
        case retired(generation: Int64)

        var retiredGeneration: Int64? { if case .retired(let generation) = self { generation } else { nil } }
    }

    @Sendable static func checkOut(_ checkouts: [Checkout], _ connection: any SQLConnection) throws -> [CheckoutOutcome]
    {
        var records = try CheckoutRecords(of: checkouts.map(\.orderID), connection)
        var repository = try CartRepository(of: checkouts.map(\.userID), connection)
        let outcomes = checkouts.enumerated().map { cart, checkout -> CheckoutOutcome in
            if let generation = records.generations[checkout.orderID], generation != checkout.generation {
                return .retired(generation: generation)
            }
            if let found = records[checkout.orderID] {
                guard found.userID == checkout.userID else { return .foreign }
                return found.state == .restored ? .restored : .taken
            }
            let entry = repository.entries[cart]
            guard entry.version == checkout.version, !entry.rows.isEmpty else { return .changed }
            records.insert(
                checkout.orderID, .init(userID: entry.userID, state: .taken, rows: entry.rows), now: checkout.now)
            repository.clear(cart)
            repository.advance(cart)
            return .taken
        }
        try records.save()
        try repository.save()
        return outcomes
    }

    struct Restoration: Sendable {
        let orderID: String
        let userID: String
        /// Milliseconds since 1970.
        let now: Int64
        /// The retention generation in which `RetentionGate` admitted this restore.
        var generation: Int64?
    }

    enum RestoreOutcome: GatedOutcome, Hashable, Sendable {
        /// The lines are in the cart again, or there was nothing to put back.
        case done
        /// Another user's order has this identifier.
        case foreign
        /// Retention may have removed the order's checkout.
        case retired(generation: Int64)

        var retiredGeneration: Int64? { if case .retired(let generation) = self { generation } else { nil } }
    }

    @Sendable static func restore(_ orders: [Restoration], _ connection: any SQLConnection) throws -> [RestoreOutcome] {
        var records = try CheckoutRecords(of: orders.map(\.orderID), connection)
        var repository = try CartRepository(of: orders.map(\.userID), connection)
        let outcomes = orders.enumerated().map { cart, order -> RestoreOutcome in
            if let generation = records.generations[order.orderID], generation != order.generation {
                return .retired(generation: generation)
            }
            guard let found = records[order.orderID] else {
                records.insert(order.orderID, .init(userID: order.userID, state: .restored), now: order.now)
                return .done
            }
            guard found.userID == order.userID else { return .foreign }
            if found.state == .taken {
                records.markRestored(order.orderID)
                for row in found.rows {
                    let present = repository.entries[cart].quantity(of: row.productID)
                    guard present != nil || repository.entries[cart].rows.count < Cart.maxLines else { continue }
                    repository.put(
                        row.productID, quantity: min(Cart.maxQuantity, (present ?? 0) + row.quantity), in: cart)
                }
                repository.advance(cart)
            }
            return .done
        }
        try records.save()
        try repository.save()
        return outcomes
    }
}
