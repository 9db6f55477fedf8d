import ApusApp
import ApusSecurity

extension OrderService {
    /// The age at which a draft counts as abandoned by its request, and the interval of the sweep for such drafts.
    static let draftTimeoutSeconds: Int64 = 2
    private static let maxDraftsPerSweep = 256

    /// Takes the cart and makes the draft an order, or deletes the draft if the cart has changed.
    ///
    /// - Throws: `Problem` 502 without a response of the cart service; the draft then stays.
    func settle(_ draft: OrderDraft) async throws {
        do {
            try await sagaSteps.checkOut(draft.state)
        } catch is SagaAbort {
            try await store.database.transaction { connection in
                if try draft.delete(in: connection), draft.hasAddress == true {
                    try OrderStore.deleteAddress(of: draft.order, in: connection)
                }
            }
            return
        } catch is Problem {
            throw Problem.badGateway(
                "It is not known yet whether the order was placed. Retry with the same Idempotency-Key.")
        }
        let new = OrderStore.NewOrder(
            order: draft.order, attempt: draft.attempt, place: try await nextPlace(),
            hasStoredAddress: draft.hasAddress == true)
        let wasSettled = try await coordinator.start(saga, id: new.order.id, state: draft.state) {
            connection -> Bool? in
            guard try draft.delete(in: connection) else { return true }
            try OrderStore.insert([new], in: connection)
            if draft.hasAddress == true { try OrderStore.updateTrace(of: new, in: connection) }
            return nil
        }
        if wasSettled == nil { open.accepted() }
    }

    /// Settles the drafts that a crash or an outage has left behind.
    func settleOldDrafts() async throws {
        // A draft from the future was made before the clock was set back, and must not wait for it to catch up.
        let (now, timeout) = (clock.milliseconds, Self.draftTimeoutSeconds * 1000)
        let recent = Identifiers.first(at: now - timeout)..<Identifiers.first(at: now + timeout)
        let drafts = try await store.database.read {
            try OrderDraft.find(outside: recent, limit: Self.maxDraftsPerSweep, in: $0)
        }
        for draft in drafts {
            let pass: PartitionPass?
            do { pass = try await store.pass(for: draft.order.userID) } catch is WrongPartition { continue }
            defer { pass?.end() }
            try await settle(draft)
        }
    }
}
