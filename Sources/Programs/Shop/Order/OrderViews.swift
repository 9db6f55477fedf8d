import ApusApp
import ApusObservability
import ApusSecurity
import Foundation

/// The body of `POST /orders`.
struct OrderRequest: Codable, Sendable {
    /// Optional if the total is 0.
    let cardNumber: String?
    /// The total that the buyer saw, in minor units.
    let expectedTotal: Int64?
    let address: Address?

    enum CodingKeys: String, CodingKey {
        case cardNumber = "card_number"
        case expectedTotal = "expected_total"
        case address
    }
}

extension OrderService.Placement {
    /// The response to `POST /orders`: the order as it was accepted. A repetition gets the same, byte for byte.
    var json: [UInt8] {
        var accepted = order
        accepted.status = .pending
        return OrderView(record: OrderRecord(order: accepted), queue: place).json
    }
}

/// The current state of an order. It has the steps in `GET /orders/{id}`, but not in `GET /orders`.
///
/// Its JSON is written by hand, because `Codable` costs several times as much. Members are sorted by name.
struct OrderView: Sendable {
    let record: OrderRecord
    var steps: [OrderStep]?
    var queue: QueueEstimate.Place?
    /// The order's home site, if the shop has sites.
    var site: String?

    var json: [UInt8] {
        var text = JSONText()
        write(to: &text)
        return text.bytes
    }

    fileprivate func write(to text: inout JSONText) {
        let order: Order = record.order
        text.object { text in
            if let address = record.address {
                text.member(
                    "address",
                    fields: [
                        "city": address.city, "country": address.country, "name": address.name,
                        "postal_code": address.postalCode, "street": address.street,
                    ])
            }
            if let buyer = record.buyer {
                text.member("buyer", fields: ["email": buyer.email, "id": buyer.id, "name": buyer.name])
            }
            text.member("created_at", WallClock.text(milliseconds: order.createdAt))
            text.member("currency", order.currency)
            text.member("id", order.id)
            text.key("lines")
            text.array(order.lines) { $1.write(to: &$0) }
            if let queue {
                text.key("queue")
                text.object { text in
                    text.member("estimated_wait_ms", Int64(queue.waitMilliseconds))
                    text.member("position", Int64(queue.position))
                }
            }
            if order.status == .cancelled, let reason = order.reason { text.member("reason", reason) }
            if let refund = record.refund {
                text.key("refund")
                text.object { text in
                    text.members([
                        "ended_at": refund.endedAt, "reason": refund.reason, "requested_at": refund.requestedAt,
                        "requested_by": refund.requestedBy,
                    ])
                    text.member("restock", flag: refund.restock)
                    text.member("status", refund.status.rawValue)
                }
            }
            if let site { text.member("site", site) }
            text.member("status", order.status.rawValue)
            if let steps {
                text.key("steps")
                text.array(steps) { $1.write(to: &$0) }
            }
            text.member("total", order.total)
            if let traceID = record.traceID { text.member("trace_id", traceID) }
        }
    }
}

extension JSONText {
    /// Writes nothing for nil.
    mutating func member(_ name: String, flag: Bool?) {
        guard let flag else { return }
        key(name)
        literal(String(flag))
    }

    /// Writes an object with those of the fields that have a value.
    fileprivate mutating func member(_ name: String, fields: KeyValuePairs<String, String?>) {
        key(name)
        object { $0.members(fields) }
    }

    fileprivate mutating func members(_ fields: KeyValuePairs<String, String?>) {
        for case (let field, let value?) in fields { member(field, value) }
    }
}

struct OrderList: Sendable {
    let orders: [OrderView]
    /// Null on the last page.
    let nextCursor: String?

    var json: [UInt8] {
        var text = JSONText()
        text.object { text in
            if let nextCursor {
                text.member("next_cursor", nextCursor)
            } else {
                text.key("next_cursor")
                text.literal("null")
            }
            text.key("orders")
            text.array(orders) { $1.write(to: &$0) }
        }
        return text.bytes
    }
}

/// A step of an order's saga as the buyer sees it, without the internal error messages.
struct OrderStep: Codable, Sendable, Equatable {
    let name: String
    let phase: String
    /// The number of attempts, not counting those of its compensation.
    let attempts: Int
    var undoAttempts: Int = 0
    var startedAt: String?
    var endedAt: String?
    /// The time of the next attempt, while the step is in backoff.
    var retryAt: String?

    /// The keys are in alphabetical order, which saves the encoder from sorting them.
    enum CodingKeys: String, CodingKey {
        case attempts
        case endedAt = "ended_at"
        case name
        case phase
        case retryAt = "retry_at"
        case startedAt = "started_at"
        case undoAttempts = "undo_attempts"
    }

    fileprivate func write(to text: inout JSONText) {
        text.object { text in
            text.member("attempts", Int64(attempts))
            if let endedAt { text.member("ended_at", endedAt) }
            text.member("name", name)
            text.member("phase", phase)
            if let retryAt { text.member("retry_at", retryAt) }
            if let startedAt { text.member("started_at", startedAt) }
            text.member("undo_attempts", Int64(undoAttempts))
        }
    }

    static func text(_ date: Date) -> String {
        WallClock.text(milliseconds: Int64((date.timeIntervalSince1970 * 1000).rounded()))
    }
}

extension OrderStep {
    init(_ status: SagaStepStatus) {
        self.init(
            name: status.name, phase: status.phase.rawValue, attempts: status.attempts,
            undoAttempts: status.compensationAttempts, startedAt: status.startedAt.map(Self.text),
            endedAt: status.endedAt.map(Self.text), retryAt: status.retryAt.map(Self.text))
    }
}
