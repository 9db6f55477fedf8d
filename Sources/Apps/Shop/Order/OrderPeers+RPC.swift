import ApusApp

extension OrderPeers {
    /// Calls the shop's services, which recognize a repeated step by its order's ID.
    init(carts: Peer, inventory: Peer, payments: Peer, logger: Logger) {
        let steps = StepCaller(logger: logger)
        self.init(
            cart: { CartSnapshot(try await carts.call(CartRPC.get, $0)) },
            tokenize: {
                try await payments.call(PaymentRPC.tokenize, .init(cardNumber: $0.digits)).cardToken
            },
            checkOut: { state, _ in
                let request = CartAPI.CheckoutRequest(orderID: state.orderID, version: state.cartVersion)
                try await steps.call(CartRPC.checkOut, .init(userID: state.userID, request: request), of: carts)
            },
            restoreCart: { state, _ in
                let request = CartAPI.RestoreRequest(orderID: state.orderID)
                try await steps.call(CartRPC.restore, .init(userID: state.userID, request: request), of: carts)
            },
            reserve: { state, call in
                let method = call.operation == .try ? InventoryRPC.hold : InventoryRPC.reserve
                try await steps.call(method, call.fenced(state.reservation), of: inventory)
            },
            release: { try await steps.call(InventoryRPC.release, $1.fenced($0.orderID), of: inventory) },
            charge: { state, call in
                let request = PaymentAPI.ChargeRequest(
                    orderID: state.orderID, amount: Money(state.total), currency: state.currency,
                    cardToken: state.cardToken)
                try await steps.call(PaymentRPC.charge, call.fenced(request), of: payments)
            },
            refund: { try await steps.call(PaymentRPC.refund, $1.fenced($0.orderID), of: payments) },
            commit: { try await steps.call(InventoryRPC.commit, $1.fenced($0.orderID), of: inventory) })
    }
}

extension OrderPeers.Call {
    fileprivate func fenced<Request>(_ request: Request) -> Fenced<Request> {
        Fenced(request: request, fencingToken: fencingToken)
    }
}

extension CartSnapshot {
    init(_ cart: CartAPI.CartResponse) {
        let lines = cart.lines.map { line in
            OrderLine(
                productID: line.productID, name: line.name, unitPrice: line.unitPrice.minorUnits,
                quantity: line.quantity, total: line.total.minorUnits)
        }
        self.init(lines: lines, total: cart.total.minorUnits, version: cart.version)
    }
}

private struct StepCaller {
    let logger: Logger

    /// Makes the call of a saga step.
    ///
    /// - Throws: `OrderRefusal` for a rejection, `OrderClaimLost`, `SagaWait`, or any error with an unknown outcome.
    @discardableResult
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, of peer: Peer)
        async throws -> Output
    {
        do {
            return try await peer.call(method, input)
        } catch {
            throw stepError(of: error, from: peer)
        }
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

extension Problem {
    /// The error that the saga step throws for this response.
    var asStepError: any Error {
        if slug == "stale-fencing-token" { return OrderClaimLost() }
        if slug == "stock-unconfirmed" {
            return SagaWait("stock from another partition", pause: .milliseconds(500))
        }
        if slug == "out-of-stock", case .integer(let position) = extensions["position"] {
            // Orders further back poll less often: they are less likely to get a unit, and there are more of them.
            return SagaWait(
                "number \(position) in the line for stock", pause: .milliseconds(100 + 10 * min(position, 500)))
        }
        // These client errors are transient, and not a final rejection.
        let passing: Set = [401, 403, 408, 421, 425, 429]
        guard (400..<500).contains(status), !passing.contains(status) else { return self }
        return OrderRefusal(reason: reasonForBuyer ?? "We could not complete your order. Please order again.")
    }

    /// Whether it cancels the order for a reason that the buyer is not told, so that only the log can explain it.
    var isUnexpectedRejection: Bool { reasonForBuyer == nil && asStepError is OrderRefusal }

    /// The details of most rejections are written for the calling service.
    private var reasonForBuyer: String? {
        switch slug {
        case "card-declined", "out-of-stock", "unknown-product": String((detail ?? title).prefix(200))
        case "cart-changed", "cart-empty":
            "Your cart has changed since you placed the order. Please check it and order again."
        case "unknown-card-token":
            "We could not process your order in time, and we keep card details only briefly. The items are back in your cart. Please order again."
        default: nil
        }
    }
}
