import ApusPrimitives

/// Counts the bytes that a server buffers for its clients: incomplete requests, and unread responses. A budget is
/// shared by all connections of a server, and can be shared by several servers.
public final class GRPCMemoryBudget: Sendable {
    /// The soft limit on `usedBytes`. While the limit is exceeded, a call that needs to buffer 1 MiB or more is
    /// rejected, but smaller calls may still proceed. Each connection can overshoot the limit by about one message.
    public let limitBytes: Int
    private let used = Locked(0)

    package init(limitBytes: Int) {
        self.limitBytes = limitBytes
    }

    package var usedBytes: Int { used.withLock { $0 } }

    public var isFull: Bool { usedBytes > limitBytes }

    /// Adds `bytes` to `usedBytes`. Pass a negative number when buffered bytes are released.
    public func add(_ bytes: Int) {
        if bytes != 0 { used.withLock { $0 += bytes } }
    }

    /// The granularity, in bytes, at which connections report their buffered bytes to the budget.
    public static let step = 1 << 20

    /// The RESOURCE_EXHAUSTED error for a call that is rejected because the budget is used up.
    public static var exceeded: GRPCError {
        GRPCError(
            .resourceExhausted,
            "the requests and responses held by this server exceed its memory limit; try again later")
    }

    /// Throws `exceeded` if the budget is used up, unless `bytes` is small (below `step`, 1 MiB).
    public func check(_ bytes: Int) throws(GRPCError) {
        if bytes >= Self.step, isFull { throw Self.exceeded }
    }
}
