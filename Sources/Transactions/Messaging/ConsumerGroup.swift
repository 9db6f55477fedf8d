import ApusPrimitives
public import ApusResilience

/// Consumers that share the messages of a topic: each message goes to one of them.
public struct ConsumerGroup: Hashable, Sendable {
    /// Letters, digits and `._-/`; at most 64 bytes.
    public var name: String
    public var topic: String
    /// The number of deliveries before a message becomes a dead letter, and the backoff (at most a day).
    public var retry: RetryPolicy
    /// The time after which an unsettled delivery counts as failed, from 1 ms to a day.
    public var ackTimeout: Duration

    public init(
        _ name: String, topic: String, retry: RetryPolicy = RetryPolicy(maxAttempts: 5),
        ackTimeout: Duration = .seconds(30)
    ) {
        (self.name, self.topic, self.retry, self.ackTimeout) = (name, topic, retry, ackTimeout)
    }

    /// The group `replay` of the topic `<topic>:<name>:dead`, in which this group's dead letters wait. Both are declared
    /// with this group. Nil for a group of such a topic, whose messages are retried without a limit.
    public var deadLetters: ConsumerGroup? {
        Topic.holdsDeadLetters(topic) ? nil : ConsumerGroup("replay", topic: "\(topic):\(name):dead")
    }

    package var deadLetterTopic: Topic? { deadLetters.map { Topic($0.topic, partitions: 1, maxAge: nil) } }

    package func validate() throws(MessagingError) {
        try MessageLimits.check(name: name, of: "group")
        guard (.milliseconds(1)...MessageLimits.maxRetryDelay).contains(ackTimeout) else {
            throw MessagingError(.invalid, "an ackTimeout of \(DurationText.rounded(ackTimeout)): use 1 ms to a day")
        }
        try Verdict.nack(delay: retry.maxDelay).validate()
    }
}
