public import ApusResilience

/// The bounds of a `CassandraClient`. A count below 1 counts as 1.
public struct CassandraSettings: Hashable, Sendable {
    /// The timeout of a call with all its attempts, unless `Deadline.current` is earlier. The default exceeds the
    /// server's own timeouts, whose errors are more informative.
    public var timeout = Duration.seconds(12)
    /// A node counts as down if it accepts no connection for this long, or responds neither to a heartbeat nor to a probe on a new
    /// connection.
    public var maxSilence = Duration.seconds(3)
    /// To how many nodes a statement is sent; those that cannot be reached do not count.
    public var maxTries = 3
    /// The hedging of idempotent statements to the next node; nil disables it.
    public var speculation: Hedge.Configuration? = Hedge.Configuration(minimumDelay: .milliseconds(10))
    /// The maximum number of pending requests to one node, at most 32,767. Further ones go to the next node.
    public var maxStreams = 4_096
    /// The maximum total size of those requests, in bytes. A single request may be larger.
    public var maxPendingBytes = 64 << 20
    /// The maximum number of concurrent calls. Further ones fail with `.overloaded`.
    public var maxPendingCalls = 50_000
    /// A larger request is `.invalid`. The server closes a connection at more than its own limit, by default the same.
    public var maxRequestBytes = 16 << 20
    /// A larger reply closes its connection.
    public var maxReplyBytes = 256 << 20
    /// The maximum number of cached prepared statements. Beyond it, all are dropped, and prepared again when used.
    public var maxPreparedStatements = 4_096

    public init() {}
}
