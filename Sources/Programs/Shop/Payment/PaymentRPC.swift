import ApusApp

enum PaymentRPC {
    /// The call may be repeated, because an unused token simply expires.
    static let tokenize = RPCMethod<PaymentAPI.CardRequest, PaymentAPI.CardResponse>(
        "shop.Payments.Tokenize", .idempotent)
    static let charge = RPCMethod<Fenced<PaymentAPI.ChargeRequest>, Charge.State>("shop.Payments.Charge", .idempotent)
    /// Takes an order's ID.
    static let refund = RPCMethod<Fenced<String>, Charge.State>("shop.Payments.Refund", .idempotent)
    /// Takes the IDs of orders.
    static let ledger = RPCMethod<[String], [AuditExcerpt.LedgerEntry]>("shop.Payments.Ledger", .safe)
    /// Takes the IDs of a deleted user's orders.
    static let forget: RPCMethod<[String], NoContent> = RPCMethod("shop.Payments.Forget", .idempotent)
}
