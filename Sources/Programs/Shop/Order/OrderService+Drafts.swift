import ApusApp

/// The orders with a `CartCondition`, which must not exist unless they have got the cart.
extension OrderService {
    /// The age at which a draft counts as abandoned by its request.
    private static let draftTimeout: Duration = .seconds(2)

    /// Returns nil if the cart has changed meanwhile.
    ///
    /// - Throws: `OrderStore.Obstacle`, or as `settle`.
    func placeThroughDraft(_ new: OrderStore.NewOrder, _ state: OrderSagaState) async throws -> Placement? {
        let draft = OrderDraft(
            order: new.order, state: state, key: new.attempt?.key.text, fingerprint: new.attempt?.fingerprint ?? [],
            hasAddress: new.address != nil)
        let obstacle: OrderStore.Obstacle? = try await store.database.transaction { [app] sql in
            if let obstacle = try OrderStore.obstacles(to: [new], in: sql)[0] { return obstacle }
            try draft.insert(in: sql)
            try OrderStore.insertAddresses(of: [new], in: sql)
            try app.enqueue(OrderDraft.job, Buyer(userID: new.order.userID), delay: Self.draftTimeout, in: sql)
            return nil
        }
        if let obstacle { throw obstacle }
        guard try await settle(draft) else { return nil }
        return Placement(order: new.order, isNew: true, place: try await store.firstPlace(of: new.order.id))
    }

    /// Settles the user's draft, if there is one.
    func settleDraft(of user: String) async throws {
        // A transaction reads from the primary, and a replica might not have the draft yet.
        guard let draft = try await store.database.transaction({ try OrderDraft.find(of: user, in: $0) }) else {
            return
        }
        try await settle(draft)
    }

    /// Takes the cart and makes the draft an order, or deletes the draft and returns false if the cart has changed.
    ///
    /// - Throws: `Problem` 502 without a response of the cart service; the draft then stays.
    @discardableResult
    func settle(_ draft: OrderDraft) async throws -> Bool {
        do {
            _ = try await carts.call(CartRPC.checkOutEarly, draft.state.checkout)
        } catch let problem as Problem where problem.status == 409 {
            return try await discard(draft)
        } catch is Problem {
            throw Problem.badGateway(
                "It is not known yet whether the order was placed. Retry with the same Idempotency-Key.")
        }
        let new = OrderStore.NewOrder(
            order: draft.order, attempt: draft.attempt, place: try await nextPlace(),
            hasStoredAddress: draft.hasAddress == true)
        // The request and the job may both get here, and only the same caller can repeat a start.
        let isNew: Bool = try await Caller.$current.withValue(.anonymous) {
            try await saga.start(id: new.order.id, draft.state) { sql in
                guard try draft.delete(in: sql) else { throw Problem.badGateway("The draft of the order is gone.") }
                try Self.insert([new], in: sql)
                if draft.hasAddress == true { try OrderStore.updateTrace(of: new, in: sql) }
            }
        }
        if isNew { open.accepted() }
        return true
    }

    /// Returns true if the draft has become an order after all, whose compensation has then returned the cart.
    private func discard(_ draft: OrderDraft) async throws -> Bool {
        try await store.database.transaction { sql in
            guard try draft.delete(in: sql) else { return try OrderStore.find(draft.order.id, in: sql) != nil }
            if draft.hasAddress == true { try OrderStore.deleteAddress(of: draft.order, in: sql) }
            return false
        }
    }
}
