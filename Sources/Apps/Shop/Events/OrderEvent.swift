import ApusMessaging
import ApusObservability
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
            // The slow decoder reads any JSON, ignores fields that were added later, and names what is wrong.
            self = try Self(plainJSON: message.body) ?? JSONDecoder().decode(Self.self, from: Data(message.body))
        } catch DecodingError.keyNotFound(let key, _) {
            throw PoisonMessage("not an order event: \(key.stringValue) is missing")
        } catch DecodingError.dataCorrupted(let place), DecodingError.typeMismatch(_, let place),
            DecodingError.valueNotFound(_, let place)
        {
            throw PoisonMessage("not an order event: invalid \(place.codingPath.last?.stringValue ?? "JSON")")
        }
        func check(_ isValid: Bool, _ key: CodingKeys) throws {
            if !isValid { throw PoisonMessage("not an order event: invalid \(key.stringValue)") }
        }
        try check(Identifiers.isRecordID(orderID), .orderID)
        try check(Identifiers.isRecordID(userID), .userID)
        try check(Self.times.contains(time), .time)
    }
}
