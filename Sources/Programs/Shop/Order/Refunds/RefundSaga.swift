import ApusApp
import ApusSecurity

/// The saga that refunds a confirmed order: it returns the money, then the stock if that is wanted, and then cancels the order.
///
/// It has no compensation. Its steps are idempotent, and are retried until they succeed.
enum RefundSaga {
    private typealias Body = SagaStep<OrderSagaState>.Body

    static let names: [String] = [true, false].map(name(restocks:))
    private static let idSuffix: String = ".refund"
    /// The highest token, so that late calls of the order's own saga, which has another counter, are rejected.
    private static let fencingToken: Int64 = .max

    static func id(of orderID: String) -> String { orderID + idSuffix }

    /// Returns the order that a saga refunds, or nil for the ID of another saga.
    static func orderID(of id: String) -> String? { id.hasSuffix(idSuffix) ? String(id.dropLast(idSuffix.count)) : nil }

    static func definition(
        restocks: Bool, _ service: OrderService, payments: Peer, inventory: Peer, shared: (any SharedOrders)?
    )
        -> Saga<OrderSagaState>
    {
        saga(restocks: restocks) { state, _ in
            guard state.total > 0 else { return }
            _ = try await payments.call(PaymentRPC.refund, Fenced(request: state.orderID, fencingToken: fencingToken))
        } end: { [store = service.store, clock = service.clock] state, context in
            let id: String = state.orderID
            if restocks {
                _ = try await inventory.call(
                    InventoryRPC.takeBack, Fenced(request: state.reservation, fencingToken: fencingToken))
            }
            let reason: String = Refund.orderReason(try await store.refundReason(of: id))
            // Publish before the commit, because nothing would retry a failure after it.
            try await shared?.publishRefund(of: id, in: store, reason: reason, restocks: restocks)
            let ending = OrderStore.Ending(id: id, time: clock.milliseconds)
            context.atCommit { try OrderStore.endRefund(ending, reason: reason, in: $0) }
        }
    }

    /// Stores the saga without an owner. The coordinator that claims it supplies the actions.
    static func enqueue(
        for order: Order, restocks: Bool, with coordinator: SagaCoordinator, in connection: any SQLConnection
    ) throws {
        try coordinator.enqueue(
            outline(restocks: restocks), id: id(of: order.id),
            state: OrderSagaState(order, cartVersion: 0, cardToken: ""), in: connection)
    }

    /// Returns the saga with steps that do nothing, for a process that does not run it.
    static func outline(restocks: Bool) -> Saga<OrderSagaState> {
        saga(restocks: restocks, repay: { _, _ in }, end: { _, _ in })
    }

    /// Returns the saga's name, which is stored.
    private static func name(restocks: Bool) -> String { restocks ? "refund" : "refund-without-restock" }

    private static func saga(restocks: Bool, repay: @escaping Body, end: @escaping Body) -> Saga<OrderSagaState> {
        Saga(
            name(restocks: restocks),
            steps: [("repay", repay), (restocks ? "restock" : "cancel", end)].map {
                SagaStep($0, retry: OrderSaga.untilDone, classify: OrderSaga.classify, action: $1)
            })
    }
}
