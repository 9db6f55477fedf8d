/// The bounds of a `RedisClient`. A count below 1 counts as 1.
public struct RedisSettings: Hashable, Sendable {
    /// How long a command is retried, and how long each attempt waits for its reply, plus the blocking time of a
    /// blocking command. A connection whose reply is overdue is closed.
    public var timeout = Duration.seconds(5)
    /// The connections to each server that commands share. One is enough unless large values hold up small ones.
    public var connections = 1
    /// The connections to each server for blocking commands and `withConnection`. Further callers wait until `timeout`.
    public var maxExclusiveConnections = 64
    /// The limit on calls that wait on one connection, or for an unavailable server. Further ones are `.overloaded`.
    public var maxPendingCalls = 50_000
    /// How many bytes of commands may wait on one connection; a single call may have more.
    public var maxPendingBytes = 64 << 20
    /// A larger reply closes its connection.
    public var maxReplyBytes = 512 << 20
    /// The maximum number of messages queued for a subscriber. Beyond it, the client is interrupted and resubscribes.
    public var maxPendingMessages = 16_384

    public init() {}
}
