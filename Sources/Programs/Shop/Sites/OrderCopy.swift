/// The replicated copy of an order. Only its home site runs its saga.
struct OrderCopy: Codable, Sendable, Equatable {
    /// Of two copies of an order, the later stage wins. The raw values are stored, so they must not change.
    enum Stage: Int64, Codable, Comparable {
        case pending = 0
        /// Its home was restored from a backup that does not have it.
        case abandoned = 1
        case cancelled = 2
        case confirmed = 3
        /// It was refunded, because another site had taken the same request, or by the merchant.
        case duplicate = 4

        init(_ status: Order.Status, reason: String?) {
            switch status {
            case .pending: self = .pending
            case .confirmed: self = .confirmed
            case .cancelled: self = reason?.hasPrefix(Refund.reasonPrefix) == true ? .duplicate : .cancelled
            }
        }

        static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
    }

    let home: String
    let key: String?
    private(set) var order: Order
    private(set) var stage: Stage
    /// False if it was refunded and its units stayed sold, and otherwise nil.
    let restock: Bool?

    init(_ order: Order, key: String?, home: String, restocks: Bool = true) {
        (self.order, self.key, self.home, stage) = (order, key, home, Stage(order.status, reason: order.reason))
        restock = restocks ? nil : false
    }

    /// Whether its units have left the stock for good.
    var isSold: Bool { stage == .confirmed || restock == false }

    var anonymized: OrderCopy {
        var copy: OrderCopy = self
        copy.order.reason = order.reason.map(OrderEraser.anonymized)
        return copy
    }

    var abandoned: OrderCopy {
        var copy = self
        (copy.stage, copy.order.status) = (.abandoned, .cancelled)
        copy.order.reason =
            "The site \(home) lost this order before it was known to have ended. If you were charged, contact us."
        return copy
    }
}
