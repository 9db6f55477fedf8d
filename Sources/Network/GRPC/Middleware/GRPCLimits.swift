import ApusPrimitives
import ApusResilience

/// Limits the concurrent calls over all connections of a server. Further calls are rejected with RESOURCE_EXHAUSTED.
public final class GRPCConcurrencyLimit: GRPCServerMiddleware {
    private let maximum: Int
    private let current = Locked(0)

    /// - Parameter maximum: the maximum number of concurrent calls. A value below 1 counts as 1.
    public init(_ maximum: Int) {
        self.maximum = max(maximum, 1)
    }

    /// The number of running calls.
    public var running: Int { current.withLock { $0 } }

    public func began(_ head: inout GRPCRequestHead) throws {
        let isAdmitted = current.withLock { current in
            guard current < maximum else { return false }
            current += 1
            return true
        }
        guard isAdmitted else {
            throw GRPCError(.resourceExhausted, "the limit of \(maximum) concurrent calls is reached; try again later")
        }
    }

    public func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome) {
        current.withLock { $0 -= 1 }
    }
}

/// Bounds deadlines: a call without one gets the timeout `standard`, and no call gets more than `maximum`.
public struct GRPCDeadlines: GRPCServerMiddleware, GRPCClientInterceptor {
    private let standard: Duration?
    private let maximum: Duration?

    public init(standard: Duration? = nil, maximum: Duration? = nil) {
        self.standard = standard
        self.maximum = maximum
    }

    public func began(_ head: inout GRPCRequestHead) throws {
        head.deadline = bounded(head.deadline)
    }

    public func began(_ head: inout GRPCCallHead) throws {
        head.deadline = bounded(head.deadline)
    }

    public func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome) {}
    public func ended(_ head: GRPCCallHead, _ outcome: GRPCOutcome) {}

    private func bounded(_ deadline: Deadline?) -> Deadline? {
        let now = TimeSource.continuous.now()
        let wanted = deadline ?? standard.map { Deadline(after: $0, from: now) }
        guard let maximum else { return wanted }
        let latest = Deadline(after: maximum, from: now)
        return wanted.map { min($0, latest) } ?? latest
    }
}
