import ApusPrimitives
public import ServiceLifecycle

/// The destination of an application's events: RabbitMQ, or the `EventLog` of each subscriber.
public protocol EventBrokers: Service {
    /// Returns the brokers that are known now, each with a name for people.
    func current() async -> [(name: String, broker: any MessageBroker)]
    /// Returns when the messages are durable for every subscriber of the topic.
    func publish(_ messages: [Message], to topic: String) async throws
}

struct SharedBroker: EventBrokers {
    let broker: any MessageBroker & Service
    let subscriptions: [EventSubscription]
    let declaredTopics: Locked<Set<String>> = Locked([])

    func run() async throws { try await broker.run() }

    func current() -> [(name: String, broker: any MessageBroker)] { [("RabbitMQ", broker)] }

    func publish(_ messages: [Message], to topic: String) async throws {
        if !declaredTopics.withLock({ $0.contains(topic) }) {
            try await broker.declare(EventSubscription.topic(topic))
            // RabbitMQ keeps no messages for a group that is declared later.
            for subscription in subscriptions where subscription.topic.name == topic {
                try await broker.declare(subscription.group)
            }
        }
        do {
            try await broker.publish(messages, to: topic)
            declaredTopics.withLock { _ = $0.insert(topic) }
        } catch {
            // The server may have lost its queues.
            declaredTopics.withLock { _ = $0.remove(topic) }
            throw error
        }
    }
}
