import ApusMessaging
import ApusObservability
import ApusRPC
import ApusResilience
import ApusSQL
import Foundation

/// What has happened to an order, as JSON in the topic `orders`. Others read it: only add fields.
struct OrderEvent: Codable, Sendable, Equatable {
    enum Kind: String, Codable, Sendable {
        case placed, confirmed, cancelled
    }

    /// RabbitMQ refuses other settings for a topic that it has.
    static let topic = Topic("orders", maxAge: .seconds(30 * 86_400))
    /// Retries for about three quarters of an hour, so that an outage of the user service makes no dead letters.
    static let mailGroup = ConsumerGroup(
        "mail", topic: topic.name,
        retry: RetryPolicy(
            maxAttempts: 100, baseDelay: .milliseconds(250), multiplier: 2, maxDelay: .seconds(30), jitter: .none))

    let kind: Kind
    let orderID: String
    let userID: String
    /// Milliseconds since 1970.
    let time: Int64
    let total: Int64
    let currency: String
    /// Only when it is placed.
    var lines: [OrderLine]?
    /// Only when it is cancelled.
    var reason: String?
    /// The span that its mail continues; nil for the active one. It travels in a header, not in the JSON.
    var trace: TraceContext?

    /// In the order of `json`, in which the decoder finds them fastest.
    enum CodingKeys: String, CodingKey {
        case currency
        case kind = "event"
        case lines
        case orderID = "order_id"
        case reason
        case time = "time_ms"
        case total
        case userID = "user_id"
    }

    /// The same for every repetition.
    var id: String { orderID + "." + kind.rawValue }

    /// The same JSON as its `Codable` conformance gives, at a fraction of the cost.
    var json: [UInt8] {
        var text = JSONText()
        text.object { text in
            text.member("currency", currency)
            text.member("event", kind.rawValue)
            if let lines {
                text.key("lines")
                text.array(lines) { text, line in
                    text.object { text in
                        text.member("name", line.name)
                        text.member("product_id", line.productID)
                        text.member("quantity", line.quantity)
                        text.member("total", line.total)
                        text.member("unit_price", line.unitPrice)
                    }
                }
            }
            text.member("order_id", orderID)
            if let reason { text.member("reason", reason) }
            text.member("time_ms", time)
            text.member("total", total)
            text.member("user_id", userID)
        }
        return text.bytes
    }

    func addToOutbox(in connection: any SQLConnection) throws { try Self.addToOutbox([self], in: connection) }

    static func addToOutbox(_ events: [OrderEvent], in connection: any SQLConnection) throws {
        let headers = ["content-type": "application/json"]
        let messages = events.map {
            Message(id: $0.id, key: $0.orderID, body: $0.json, headers: headers).carrying($0.trace)
        }
        try Outbox.add(each: messages, to: topic.name, in: connection)
    }

    /// With the group, also for a publisher: RabbitMQ keeps no messages for a group that comes later.
    static func declare(on broker: any MessageBroker) async throws {
        try await broker.declare(topic)
        try await broker.declare(mailGroup)
    }
}

extension OrderEvent {
    /// The years 1970 to 9999.
    private static let times: Range<Int64> = 0..<253_402_300_800_000

    /// Anybody can publish to the topic, and the order's ID goes into a file name and into headers.
    ///
    /// - Throws: `PoisonMessage`.
    init(_ message: Message) throws {
        do {
            // The slow decoder ignores fields that were added later, and names what is wrong.
            self =
                try (try? JSONCoding.decodeQuickly(Self.self, from: message.body))
                ?? JSONDecoder().decode(Self.self, from: Data(message.body))
        } catch DecodingError.keyNotFound(let key, _) {
            throw PoisonMessage("not an order event: \(key.stringValue) is missing")
        } catch DecodingError.dataCorrupted(let place), DecodingError.typeMismatch(_, let place),
            DecodingError.valueNotFound(_, let place)
        {
            throw PoisonMessage("not an order event: invalid \(place.codingPath.last?.stringValue ?? "JSON")")
        }
        let checks: [(CodingKeys, Bool)] = [
            (.orderID, Identifiers.isRecordID(orderID)), (.userID, Identifiers.isRecordID(userID)),
            (.time, Self.times.contains(time)),
        ]
        for (key, isValid) in checks where !isValid {
            throw PoisonMessage("not an order event: invalid \(key.stringValue)")
        }
    }
}
