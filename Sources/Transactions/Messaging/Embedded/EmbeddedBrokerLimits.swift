/// The bounds of an `EmbeddedBroker`.
public struct EmbeddedBrokerLimits: Hashable, Sendable {
    /// The bytes of messages that may wait for the disk, at most 64 MiB. `PublishOptions` says if more wait or fail.
    public var maxPendingBytes = 8 << 20
    /// The size of a topic's files, at most 256 MiB. Startup reads the last file, and retention removes whole files.
    public var segmentBytes = 16 << 20
    /// The bytes of unfinished messages that a group keeps in memory, at most 64 MiB. A key's longer backlog stays on disk.
    public var readAheadBytes = 8 << 20
    /// The maximum number of delayed messages in one topic, at most 5,000,000. Each takes 32 bytes of memory.
    public var maxScheduled = 1_000_000
    /// The maximum number of topics, including each group's dead-letter topic. Each topic keeps a file open.
    public var maxTopics = 512
    /// The maximum number of locks whose fencing tokens one topic remembers.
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
