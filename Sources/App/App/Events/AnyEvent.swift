/// A kind of event, which one component publishes and any number of others handle.
///
/// The payload is stored as JSON, with dates in whole seconds. A later version must still decode the events that wait.
public struct Event<Payload: Codable & Sendable>: AnyEvent {
    public let name: String

    /// - Parameter name: at most 64 bytes of letters, digits and `._-/`.
    public init(_ name: String) {
        self.name = name
    }

    /// - Throws: `PoisonMessage`, since no retry helps.
    package func payload(of message: Message) throws -> Payload {
        do {
            return try JSONCoding.decode(from: message.body)
        } catch {
            throw PoisonMessage("the message is not a valid \(Payload.self): \(error)")
        }
    }
}

/// An `Event` with any payload.
public protocol AnyEvent: Sendable {
    /// The name of its topic.
    var name: String { get }
}

extension SQLConnection {
    /// Publishes an event if and only if this transaction of a component commits.
    ///
    /// - Parameter key: events with the same key are handled in the order of their commits.
    /// - Throws: `SQLError`; `MessagingError` for an event that exceeds `MessageLimits`.
    public func publish<Payload>(_ event: Event<Payload>, _ payload: Payload, key: String? = nil) throws {
        try Outbox.add(Message(key: key, body: JSONCoding.encode(payload)), to: event.name, in: self)
    }
}
