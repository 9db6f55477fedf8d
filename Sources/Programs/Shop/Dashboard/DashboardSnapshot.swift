import ApusConsole

struct DashboardSnapshot: Sendable {
    struct Instance: Sendable {
        let id: String
        let address: String
        var state: String = "no response"
        /// `good` only if the instance is ready.
        var tone: HTML.Tone = .bad
        /// Why it is not ready.
        var detail: String?
    }

    struct Service: Sendable {
        let name: String
        let instances: [Instance]
    }

    /// Milliseconds since 1970.
    let takenAt: Int64
    let services: [Service]
    let orders: Orders
    /// The tiles of the outbox and the brokers.
    var queues: [HTML] = []

    struct Orders: Sendable {
        /// Nil if the order service has never responded.
        var list: [RecentOrder]?
        /// Why the list is stale or missing.
        var problem: String?
        /// Whether the orders of a partition are missing.
        var isPartial: Bool = false
    }
}

/// An order as the operator sees it, without customer or card data.
struct RecentOrder: Codable, Sendable {
    /// Describes a step that is overdue, or in which an operator has intervened.
    struct Note: Codable, Sendable {
        let step: String
        let overdueSince: String?
        /// The error of its last attempt.
        let error: String?
        let byHand: ByHand?

        enum CodingKeys: String, CodingKey {
            case step, error
            case overdueSince = "overdue_since"
            case byHand = "by_hand"
        }
    }

    struct ByHand: Codable, Sendable {
        /// `retried` or `resolved`.
        let kind: String
        let by: String
        let reason: String
        let at: String
    }

    let id: String
    let status: String
    let reason: String?
    let total: Int64
    let currency: String
    let lines: [OrderLine]
    let createdAt: Int64
    let steps: [OrderStep]
    var notes: [Note]?

    enum CodingKeys: String, CodingKey {
        case id, status, reason, total, currency, lines, steps, notes
        case createdAt = "created_at_ms"
    }
}

struct RecentOrders: Codable, Sendable {
    let orders: [RecentOrder]
    /// True if the orders of a partition are missing, and otherwise nil.
    var partial: Bool?
}

extension [RecentOrder] {
    func longestOverdue(limit: Int) -> [RecentOrder] {
        func since(_ order: RecentOrder) -> String { order.notes?.compactMap(\.overdueSince).min() ?? "" }
        return Array(sorted { since($0) < since($1) }.prefix(limit))
    }
}
