import ApusApp

/// The return of a confirmed order's money, with or without its stock. A copy of the order does not have its details.
struct Refund: Codable, Sendable {
    enum Status: String, Codable, Sendable, CaseIterable {
        case pending, done
    }

    struct Request: Codable, Sendable, UserKeyed {
        let order: Order
        let reason: String?
        let requestedBy: String
        /// False leaves the units sold. By default they go on sale again.
        var restock: Bool?

        var userKey: String { order.userID }
        var orderKey: OrderRPC.OrderKey { OrderRPC.OrderKey(orderID: order.id, userID: order.userID) }
    }

    /// Completes the refund of an order. It is retried until it succeeds, because the buyer is owed the money.
    static let job: JobKind<OrderRPC.OrderKey> = JobKind(
        "refund", retry: RetryPolicy(maxAttempts: .max, baseDelay: .milliseconds(200), maxDelay: .seconds(30)))
    /// The maximum length of a reason, in characters.
    static let maxReasonLength: Int = 500
    /// The start of every refunded order's reason. It is stored, so it must not change.
    static let reasonPrefix: String = "Refunded"
    /// The prefix of a duplicate's reason. It is stored, so it must not change.
    static let duplicateReason: String = "Refunded, because the same request was also taken as order "

    let status: Status
    var reason: String?
    /// Shown only to the merchant.
    var requestedBy: String?
    /// In RFC 3339, like `endedAt`.
    var requestedAt: String?
    var endedAt: String?
    /// Whether the units go on sale again. Shown only to the merchant.
    var restock: Bool?

    enum CodingKeys: String, CodingKey {
        case status, reason
        case requestedBy = "requested_by"
        case requestedAt = "requested_at"
        case endedAt = "ended_at"
        case restock
    }

    static func orderReason(_ reason: String?) -> String {
        guard let reason else { return "\(reasonPrefix)." }
        return reason.hasPrefix(reasonPrefix) ? reason : "\(reasonPrefix): \(reason)"
    }
}
