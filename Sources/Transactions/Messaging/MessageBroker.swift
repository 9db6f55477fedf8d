public import Foundation

/// Durable topics, delivered to each group at least once and in order for each key.
///
/// Every function throws `MessagingError`, or `CancellationError`; a publish that was cancelled may still happen.
public protocol MessageBroker: Sendable {
    /// Creates the topic unless it exists.
    ///
    /// - Throws: `conflict` if it has settings that this engine cannot change.
    func declare(_ topic: Topic) async throws

    /// Creates the group, or changes its settings. It gets every message from now on, and from a `ReplayableBroker` also
    /// the earlier ones that are still kept.
    func declare(_ group: ConsumerGroup) async throws

    /// Returns when all of `messages` are as durable as `options` require.
    @discardableResult
    func publish(_ messages: [Message], to topic: String, options: PublishOptions) async throws -> PublishReceipt

    /// Joins a declared group while `body` runs. Deliveries that it leaves unsettled go to the other members.
    ///
    /// - Parameter credit: the maximum number of unsettled deliveries that the consumer holds; 1...10,000.
    func withConsumer<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value

    /// Returns the group's oldest unfinished messages without consuming them: at most `limit` (1...10,000), and 3 MiB.
    func peek(_ group: ConsumerGroup, limit: Int) async throws -> [Delivery]

    /// Returns the topics sorted by name, without the dead-letter topics.
    func topics() async throws -> [TopicStatus]
}

/// One member of a group. After a retryable error, join the group again, as a `Subscriber` does.
public protocol MessageConsumer: Sendable {
    /// Waits for at least one delivery, and returns as many as are ready and within the credit. No two have the same key.
    func receive() async throws -> [Delivery]

    /// Applies a verdict to deliveries. Those that were already settled, or are past the `ackTimeout`, are ignored.
    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws
}

/// A consumer that can take several consecutive messages of one key together, which is called a sequence.
///
/// The deliveries of a sequence are first attempts, and must be acknowledged in their order. Any other verdict for one that
/// still has an earlier one before it returns it without using an attempt.
package protocol SequenceConsumer: MessageConsumer {
    /// Lets `receive` return sequences from now on.
    func takeSequences() async throws
}

/// A broker that keeps messages after they were consumed.
package protocol ReplayableBroker: MessageBroker {
    /// Delivers everything from `start` on to the group again, and nothing before it.
    ///
    /// - Throws: `notFound` for an offset that the topic does not have.
    func seek(_ group: ConsumerGroup, to start: ReplayStart) async throws
}

/// The position in its topic from which a group continues.
public enum ReplayStart: Hashable, Sendable {
    /// The oldest message that is kept.
    case beginning
    case offset(Int)
    /// The first message of this time or later.
    case time(Date)
    /// The next message to be published.
    case end
}
