/// The return of a confirmed order's money, with or without its stock. A copy of the order does not have its details.
struct Refund: Codable, Sendable {
    enum Status: String, Codable, Sendable, CaseIterable {
        case pending, done
    }

    /// The body of `POST /admin/orders/{id}/refund`.
    struct Body: Codable, Sendable {
        let reason: String?
        /// False leaves the units sold, as for damaged goods. By default they go on sale again.
        var restock: Bool?
    }

    struct Request: Codable, Sendable {
        let order: Order
        let reason: String?
        let requestedBy: String
        /// False leaves the units sold; see `Body.restock`.
        var restock: Bool?
    }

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
