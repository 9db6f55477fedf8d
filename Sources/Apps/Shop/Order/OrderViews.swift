import ApusSecurity
import ApusTransactions
import Foundation

/// `POST /orders`, and what it answers: the order as it was accepted. A repetition gets the same, byte for byte.
struct OrderRequest: Decodable, Sendable {
    let cardNumber: String
    /// The total that the buyer saw, in minor units.
    let expectedTotal: Int64?

    enum CodingKeys: String, CodingKey {
        case cardNumber = "card_number"
        case expectedTotal = "expected_total"
    }
}

struct OrderReceipt: Encodable, Sendable {
    let id: String
    let status: Order.Status
    let total: Int64
    let currency: String
    let lines: [OrderLine]
    let createdAt: String
    let queue: OrderQueue.Place?

    /// In the order of their names, which saves the encoder from sorting them.
    enum CodingKeys: String, CodingKey {
        case createdAt = "created_at"
        case currency
        case id
        case lines
        case queue
        case status
        case total
    }

    init(_ order: Order, queue: OrderQueue.Place?) {
        self.queue = queue
        id = order.id
        status = .pending
        total = order.total
        currency = order.currency
        lines = order.lines
        createdAt = WallClock.text(milliseconds: order.createdAt)
    }
}

/// An order as it stands, in `GET /orders` without and in `GET /orders/{id}` with its steps.
struct OrderView: Encodable, Sendable {
    let id: String
    let status: Order.Status
    let reason: String?
    let total: Int64
    let currency: String
    let lines: [OrderLine]
    let createdAt: String
    let steps: [OrderStep]?
    let queue: OrderQueue.Place?
    /// Its home, if the shop has sites.
    var site: String?

    /// In the order of their names, which saves the encoder from sorting them.
    enum CodingKeys: String, CodingKey {
        case createdAt = "created_at"
        case currency
        case id
        case lines
        case queue
        case reason
        case site
        case status
        case steps
        case total
    }

    init(_ order: Order, steps: [OrderStep]?, queue: OrderQueue.Place? = nil) {
        self.queue = queue
        id = order.id
        status = order.status
        reason = order.status == .cancelled ? order.reason : nil
        total = order.total
        currency = order.currency
        lines = order.lines
        createdAt = WallClock.text(milliseconds: order.createdAt)
        self.steps = steps
    }
}

struct OrderList: Encodable, Sendable {
    let orders: [OrderView]
    /// Null on the last page.
    let nextCursor: String?

    enum CodingKeys: String, CodingKey {
        case orders
        case nextCursor = "next_cursor"
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(orders, forKey: .orders)
        try container.encode(nextCursor, forKey: .nextCursor)
    }
}

/// A step of an order's saga. What the services said to each other stays in the log.
struct OrderStep: Codable, Sendable, Equatable {
    let name: String
    let phase: String
    /// How often it was tried; its undoing is counted apart.
    let attempts: Int
    let undoAttempts: Int
    let startedAt: String?
    let endedAt: String?
    /// When it is tried again, while it waits because a service gave no answer.
    let retryAt: String?

    /// In the order of their names, which saves the encoder from sorting them.
    enum CodingKeys: String, CodingKey {
        case attempts
        case endedAt = "ended_at"
        case name
        case phase
        case retryAt = "retry_at"
        case startedAt = "started_at"
        case undoAttempts = "undo_attempts"
    }

    init(_ status: SagaStepStatus) {
        name = status.name
        phase = status.phase.rawValue
        attempts = status.attempts
        undoAttempts = status.compensationAttempts
        startedAt = status.startedAt.map(Self.text)
        endedAt = status.endedAt.map(Self.text)
        retryAt = status.retryAt.map(Self.text)
    }

    init(
        name: String, phase: String, attempts: Int, undoAttempts: Int = 0, startedAt: String? = nil,
        endedAt: String? = nil, retryAt: String? = nil
    ) {
        self.name = name
        self.phase = phase
        self.attempts = attempts
        self.undoAttempts = undoAttempts
        self.startedAt = startedAt
        self.endedAt = endedAt
        self.retryAt = retryAt
    }

    static func text(_ date: Date) -> String {
        WallClock.text(milliseconds: Int64((date.timeIntervalSince1970 * 1000).rounded()))
    }
}
