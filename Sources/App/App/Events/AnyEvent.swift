public import ApusMessaging
public import ApusObservability

/// A kind of event, which one component publishes and any number of others handle.
///
/// The payload is stored as JSON. A later version must still decode the events that wait.
public struct Event<Payload: Codable & Sendable>: AnyEvent {
    /// The name of the event, which is also that of its topic unless it has `formerNames`.
    public let name: String
    /// The earlier names of the event, oldest first.
    public let formerNames: [String]
    /// How long an event that a subscriber cannot decode waits for a version that can, before it becomes a dead letter.
    public let maxWait: Duration

    /// Creates an event whose `name` has at most 64 bytes of letters, digits and `._-/`.
    ///
    /// - Parameters:
    ///   - formerNames: the earlier names, oldest first. Subscribers read all names. The event is stored and sent under the
    ///     oldest, so that earlier versions still relay and handle it, in one order with their own.
    ///   - maxWait: the time from the publication; 45 minutes by default. With zero, such an event does not wait.
    public init(_ name: String, formerNames: [String] = [], maxWait: Duration = UnreadableMessage.defaultMaxWait) {
        self.name = name
        self.formerNames = formerNames
        self.maxWait = maxWait
    }

    /// - Throws: `PoisonMessage`.
    package func payload(of message: Message) throws -> Payload {
        do {
            return try decode(message)
        } catch {
            throw PoisonMessage("\(error)")
        }
    }

    /// Returns the payload of a message, for a handler of `onMessages`.
    ///
    /// - Throws: `UnreadableMessage`; `PoisonMessage` for malformed JSON, which no version can read.
    public func decode(_ message: Message) throws -> Payload {
        do {
            return try JSONCoding.decode(Payload.self, fromStored: message.body)
        } catch {
            let reason: String = "the message is not a valid \(Payload.self): \(error)"
            if (error as? Problem)?.status == 400 { throw PoisonMessage(reason) }
            throw UnreadableMessage(reason, maxWait: maxWait)
        }
    }
}

/// An `Event` with any payload.
public protocol AnyEvent: Sendable {
    /// Its name, which is also that of its topic unless it has `formerNames`.
    var name: String { get }
    /// Its earlier names, oldest first. The default is none.
    var formerNames: [String] { get }
}

extension AnyEvent {
    /// No earlier names.
    public var formerNames: [String] { [] }

    package var topic: String { formerNames.first ?? name }

    /// The topics that its subscribers read, beginning with `topic`.
    package var topics: [String] {
        var seen: Set<String> = []
        return (formerNames + [name]).filter { seen.insert($0).inserted }
    }
}

extension SQLConnection {
    /// Publishes an event if and only if this transaction of a component commits.
    ///
    /// - Parameter key: events with the same key are handled in the order of their commits.
    /// - Throws: `SQLError`; `MessagingError` for an event that exceeds `MessageLimits`.
    public func publish<Payload>(_ event: Event<Payload>, _ payload: Payload, key: String? = nil) throws {
        let body: [UInt8] = try JSONCoding.encode(forStorage: payload)
        guard key != nil else { return try Outbox.add(body: body, to: event.topic, in: self) }
        try Outbox.add(Message(key: key, body: body), to: event.topic, in: self)
    }

    /// Publishes several events in their order, like `publish(_:_:key:)`, with one call of `Outbox.add(each:to:in:)`.
    ///
    /// - Parameters:
    ///   - key: returns the key of an event.
    ///   - id: returns the ID of its message, by which subscribers recognize a duplicate. The default is a new one.
    ///   - trace: returns the span that has caused it, because the body of a batch has no active one.
    /// - Throws: as `publish(_:_:key:)`, and then publishes none.
    public func publish<Payload>(
        _ event: Event<Payload>, each payloads: [Payload], key: (Payload) -> String? = { _ in nil },
        id: (Payload) -> String? = { _ in nil }, trace: (Payload) -> TraceContext? = { _ in nil }
    ) throws {
        let messages: [Message] = try payloads.map {
            Message(id: id($0), key: key($0), body: try JSONCoding.encode(forStorage: $0)).carrying(trace($0))
        }
        try Outbox.add(each: messages, to: event.topic, in: self)
    }
}
