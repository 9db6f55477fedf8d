import ApusApp

extension InventoryRPC {
    /// The `reserve` of an order that was stored before TCC was introduced, and whose four steps are plain actions.
    static let reserveWithLease = RPCMethod<Fenced<InventoryAPI.ReserveRequest>, Reservation.State>(
        "shop.Inventory.Reserve", .idempotent)
}

extension OrderSteps {
    /// After the lease has ended, the goods may be out of stock, which cancels the order. `release` then rejects late calls.
    func commitWithLease(_ order: OrderSagaState, _ context: SagaContext) async throws {
        try await rejectable(order, context) {
            try await call(inventory, InventoryRPC.commit, context.fenced(order.orderID))
        } undo: {
        }
    }
}
