/// The bounds of an `EmbeddedBroker`.
public struct EmbeddedBrokerLimits: Hashable, Sendable {
    /// Of messages that wait for the disk, at most 64 MiB; more wait or are refused, as their `PublishOptions` say.
    public var maxPendingBytes = 8 << 20
    /// The size of a topic's files, at most 256 MiB. A start reads the last one, and retention removes whole ones.
    public var segmentBytes = 16 << 20
    /// What a group reads past messages that wait for their key, shared by the partitions; at most 64 MiB.
    public var readAheadBytes = 8 << 20
    /// Delayed messages of one topic, at most 5,000,000; each takes 32 bytes of memory.
    public var maxScheduled = 1_000_000
    /// Each group has a dead-letter topic, which counts; each topic keeps a file open.
    public var maxTopics = 512
    /// Locks whose fencing tokens one topic remembers.
    public var maxLocks = 100_000

    public init() {}

    func validate() throws(MessagingError) {
        let bounded = [
            ("maxPendingBytes", maxPendingBytes, 64 << 20), ("segmentBytes", segmentBytes, 256 << 20),
            ("readAheadBytes", readAheadBytes, 64 << 20), ("maxScheduled", maxScheduled, 5_000_000),
        ]
        for (name, value, most) in bounded where !(1...most).contains(value) {
            throw MessagingError(.invalid, "\(name) is \(value): use 1 to \(most)")
        }
    }
}
