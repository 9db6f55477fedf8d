import ApusApp

/// The RPC methods of the payment service, which the order service calls.
enum PaymentRPC {
    /// The call may be repeated, because an unused token simply expires.
    static let tokenize = RPCMethod<PaymentAPI.CardRequest, PaymentAPI.CardResponse>(
        "shop.Payments.Tokenize", .idempotent)
    static let charge = RPCMethod<Fenced<PaymentAPI.ChargeRequest>, Charge.State>("shop.Payments.Charge", .idempotent)
    /// Takes an order's ID.
    static let refund = RPCMethod<Fenced<String>, Charge.State>("shop.Payments.Refund", .idempotent)
    /// Takes the IDs of orders.
    static let ledger = RPCMethod<[String], [Books.LedgerEntry]>("shop.Payments.Ledger", .safe)
    /// Takes the IDs of a deleted user's orders.
    static let forget: RPCMethod<[String], NoContent> = RPCMethod("shop.Payments.Forget", .idempotent)

    static func serve(_ payments: PaymentService, in app: ComponentContext) {
        app.serve(ledger) { try await Books.ledger(of: $0, in: payments.store.database) }
        app.serve(forget) { ids in
            try await payments.store.forgetCards(ofOrders: ids)
            return NoContent()
        }
        app.serve(tokenize) { try await payments.tokenize($0) }
        app.serve(charge) { try await payments.charge($0.request, token: $0.token).state }
        app.serve(refund) { try await payments.refund(orderID: $0.request, token: $0.token).state }
    }
}
