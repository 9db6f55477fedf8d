import ApusApp
import ApusSecurity

/// The actions and compensations of an order's saga.
///
/// Every call is idempotent. A compensation also works if its step never ran, and makes the service reject the step
/// from then on. A rejected step is therefore compensated too, because a duplicate of its call may still arrive. The
/// rejection is stored first; otherwise a compensation without a response could be followed by another attempt, and
/// arrive after it.
///
/// After a crash the saga repeats steps that had succeeded, so later steps may have run before any call but the first.
final class OrderSteps: Sendable {
    static let unknownReason: String = "We could not process your order in time. Please order again."

    let carts: Peer
    let inventory: Peer
    let payments: Peer
    let store: OrderStore
    let clock: WallClock
    private let logger: Logger

    init(carts: Peer, inventory: Peer, payments: Peer, store: OrderStore, clock: WallClock, logger: Logger) {
        self.carts = carts
        self.inventory = inventory
        self.payments = payments
        self.store = store
        self.clock = clock
        self.logger = logger
    }

    func checkOut(_ order: OrderSagaState, _ context: SagaContext) async throws {
        try await rejectable(order, context, undoesItself: context.isFirst) {
            try await checkOut(order)
        } undo: {
            // No earlier step exists whose compensation could cancel the order.
            try await restore(order)
        }
    }

    /// Takes the cart, if it is still the one that the order shows. The order's saga need not have begun.
    @inline(__always)
    func checkOut(_ order: OrderSagaState) async throws {
        let request = CartAPI.CheckoutRequest(orderID: order.orderID, version: order.cartVersion)
        try await call(carts, CartRPC.checkOut, .init(userID: order.userID, request: request))
    }

    /// The last compensation, which restores the cart and cancels the order.
    func restore(_ order: OrderSagaState) async throws {
        let request = CartAPI.RestoreRequest(orderID: order.orderID)
        try await call(carts, CartRPC.restore, .init(userID: order.userID, request: request))
        try await store.cancel(order.orderID, reason: Self.unknownReason, at: clock.milliseconds)
    }

    func reserve(_ order: OrderSagaState, _ context: SagaContext) async throws {
        try await rejectable(order, context) {
            let method = context.operation == .try ? InventoryRPC.reserve : InventoryRPC.reserveWithLease
            try await call(inventory, method, context.fenced(order.reservation))
        } undo: {
            try await release(order, context)
        }
    }

    func release(_ order: OrderSagaState, _ context: SagaContext) async throws {
        try await call(inventory, InventoryRPC.release, context.fenced(order.orderID))
    }

    func charge(_ order: OrderSagaState, _ context: SagaContext) async throws {
        try await rejectable(order, context) {
            guard order.total > 0 else { return }
            let request = PaymentAPI.ChargeRequest(
                orderID: order.orderID, amount: Money(order.total), currency: order.currency, cardToken: order.cardToken
            )
            try await call(payments, PaymentRPC.charge, context.fenced(request))
        } undo: {
            try await refund(order, context)
        }
    }

    func refund(_ order: OrderSagaState, _ context: SagaContext) async throws {
        guard order.total > 0 else { return }
        // A resumed saga also undoes a charge that it never began, which says nothing about the buyer.
        guard try await call(payments, PaymentRPC.refund, context.fenced(order.orderID)) != .cancelled else { return }
        try await store.noteUnpaid(order.orderID, of: order.userID, at: clock.milliseconds)
    }

    /// Sells the goods, which is the point of no return. It is retried until there is a response.
    func commit(_ order: OrderSagaState, _ context: SagaContext) async throws {
        guard context.operation == .confirm else { return try await commitWithLease(order, context) }
        try await call(inventory, InventoryRPC.commit, context.fenced(order.orderID))
    }

    /// - Parameter undoesItself: false leaves the undo to the saga, which first undoes the later steps.
    func rejectable(
        _ order: OrderSagaState, _ context: SagaContext, undoesItself: Bool = true, _ action: () async throws -> Void,
        undo: () async throws -> Void
    ) async throws {
        if !context.isFirst, let reason = try await store.rejection(of: order.orderID) {
            throw SagaAbort(reason, isFinal: false)
        }
        do {
            try await action()
        } catch let rejection as SagaAbort {
            try await store.recordRejection(rejection.reason, of: order.orderID)
            if undoesItself { try await undo() }
            throw SagaAbort(rejection.reason, isFinal: undoesItself)
        }
    }

    /// - Throws: `Problem.asStepError`, or any error with an unknown outcome.
    @discardableResult
    func call<Input, Output>(_ peer: Peer, _ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        do { return try await peer.call(method, input) } catch { throw stepError(of: error, from: peer) }
    }

    /// Not inlined, because a problem would enlarge the async frame of every call.
    @inline(never)
    private func stepError(of error: any Error, from peer: Peer) -> any Error {
        guard let problem = error as? Problem else { return error }
        if problem.isUnexpectedRejection {
            logger.warning(
                "a service rejected a step of an order",
                metadata: [
                    "service": "\(peer.name)", "status": "\(problem.status)", "title": "\(problem.title)",
                    "detail": "\(problem.detail ?? "")",
                ])
        }
        return problem.asStepError
    }
}

extension SagaContext {
    /// Whether this is the step's first attempt under the saga's first claim, so that no rejection can precede it.
    fileprivate var isFirst: Bool { attempt == 1 && fencingToken == 1 }

    /// Adds the token with which a service rejects the calls of an earlier coordinator.
    func fenced<Input>(_ input: Input) -> Fenced<Input> { Fenced(request: input, fencingToken: fencingToken) }
}
