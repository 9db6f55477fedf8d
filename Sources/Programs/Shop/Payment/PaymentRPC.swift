import ApusApp

enum PaymentRPC {
    struct Card: Codable, Sendable, UserKeyed {
        let userID: String
        let number: String

        var userKey: String { userID }
    }

    struct Payment: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String
        let amount: Money
        let currency: String
        /// The result of `tokenize`, or empty if the amount is 0.
        let cardToken: String

        var userKey: String { userID }
    }

    struct OrdersOfBuyer: Codable, Sendable, UserKeyed {
        let userID: String
        let orderIDs: [String]

        var userKey: String { userID }
    }

    /// Exchanges a card number for a short-lived token. The call may be repeated, because an unused token simply expires.
    static let tokenize: RPCMethod<Card, String> = RPCMethod("shop.Payments.Tokenize", .idempotent)
    /// Charges the card, and refunds it as its undo. Neither does anything for an amount of 0.
    static let charge: StepMethod<Payment> = StepMethod("shop.Payments.Charge")
    /// Returns the money of a confirmed order.
    static let refund: RPCMethod<OrderRPC.OrderKey, NoContent> = RPCMethod("shop.Payments.Refund", .idempotent)
    /// Takes the IDs of orders in the caller's partition.
    static let ledger = RPCMethod<[String], [AuditExcerpt.LedgerEntry]>("shop.Payments.Ledger", .safe)
    /// Erases the card details of a deleted user's orders.
    static let forget: RPCMethod<OrdersOfBuyer, NoContent> = RPCMethod("shop.Payments.Forget", .idempotent)
}
