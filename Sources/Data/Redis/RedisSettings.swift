/// The bounds of a `RedisClient`. A count below 1 counts as 1.
public struct RedisSettings: Hashable, Sendable {
    /// For how long a command is tried, and how long each attempt waits for its answer, a blocking one as much longer as it
    /// may block. A connection that owes an answer for this long is closed.
    public var timeout = Duration.seconds(5)
    /// The connections to each server that commands share. One is enough unless large values hold up small ones.
    public var connections = 1
    /// The connections to each server for blocking commands and `withConnection`; one more caller waits for `timeout`.
    public var maxExclusiveConnections = 64
    /// How many calls may wait on one connection, and how many for a server to come back; one more is `.overloaded`.
    public var maxPendingCalls = 50_000
    /// How many bytes of commands may wait on one connection; a single call may have more.
    public var maxPendingBytes = 64 << 20
    /// A larger reply closes its connection.
    public var maxReplyBytes = 512 << 20
    /// How many messages may wait for a subscriber; with more, it subscribes anew and is told so.
    public var maxPendingMessages = 16_384

    public init() {}
}
