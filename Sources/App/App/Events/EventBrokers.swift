import ApusPostgresBroker
import ApusPrimitives
public import ServiceLifecycle

/// The destination of an application's events: PostgreSQL, RabbitMQ, or the `EventLog` of each subscriber.
public protocol EventBrokers: Service {
    /// Returns the brokers that are known now, each with a name for people.
    func current() async -> [(name: String, broker: any MessageBroker)]
    /// Returns when the messages are durable for every subscriber of the topic.
    ///
    /// - Throws: `MessagingError`: `notFound` only if the topic has no subscriber, and `invalid` or `tooLarge` only for a
    ///   message or topic that the broker never accepts.
    func publish(_ messages: [Message], to topic: String) async throws
    /// Lets a relay set the events of a topic aside where `publish` would accept and drop them.
    ///
    /// - Throws: `MessagingError` with the code `notFound` if the topic is known to have no subscriber.
    func checkHasSubscriber(of topic: String) throws
}

extension EventBrokers {
    /// Leaves it to `publish` to report a topic without a subscriber.
    public func checkHasSubscriber(of topic: String) throws {}
}

struct SharedBroker: EventBrokers {
    let broker: any MessageBroker & Service
    let subscriptions: [EventSubscription]
    let declaredTopics: Locked<Set<String>> = Locked([])

    /// Whether the broker may have the topics and groups of other applications too.
    var servesOthers: Bool { !(broker is PostgresBroker) }

    func run() async throws { try await broker.run() }

    func current() -> [(name: String, broker: any MessageBroker)] {
        [(servesOthers ? "RabbitMQ" : "PostgreSQL", broker)]
    }

    func publish(_ messages: [Message], to topic: String) async throws {
        _ = try await declaring(topic) { try await broker.publish(messages, to: topic) }
    }

    /// Returns false if the broker has not taken the messages from their outbox.
    func take(_ transfer: OutboxTransfer) async throws -> Bool {
        try await declaring(transfer.topic) { try await (broker as? PostgresBroker)?.take(transfer) ?? false }
    }

    private func declaring<Value>(_ topic: String, _ publish: () async throws -> Value) async throws -> Value {
        let groups: [ConsumerGroup] = subscriptions.filter { $0.topic.name == topic }.map(\.group)
        do {
            if !declaredTopics.withLock({ $0.contains(topic) }) {
                try await broker.declare(EventSubscription.topic(topic))
                // RabbitMQ keeps no messages for a group that is declared later.
                for group in groups {
                    do { try await broker.declare(group) } catch let error as MessagingError { throw error.asOutage }
                }
            }
            let value: Value = try await publish()
            declaredTopics.withLock { _ = $0.insert(topic) }
            return value
        } catch {
            // The server may have lost its queues.
            declaredTopics.withLock { _ = $0.remove(topic) }
            if let error = error as? MessagingError, error.code == .notFound, !groups.isEmpty { throw error.asOutage }
            throw error
        }
    }
}

extension MessagingError {
    /// The same error for a subscriber that exists, with a code that does not let a relay give up on its events.
    var asOutage: MessagingError {
        var error: MessagingError = self
        if [.notFound, .invalid, .tooLarge].contains(code) { error.code = .unavailable }
        return error
    }
}
