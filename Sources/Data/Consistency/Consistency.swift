/// The guarantee that a read or write requests of a replicated store. See docs/concepts/data.md for each engine.
public enum Consistency: Hashable, Sendable {
    /// Takes effect at one instant between the call and its response (Herlihy and Wing, 1990): a read sees every write
    /// that was acknowledged before it began.
    case linearizable
    /// All writes have one order, and a read sees a prefix of it, which may be old.
    case serializable
    /// A read sees the writes that the token stands for, and a write comes after them (Terry and others, "Session
    /// guarantees", 1994).
    case readYourWrites(SessionToken)
    /// A read sees every write acknowledged longer ago than this, and only a replica that fresh accepts a write. It is
    /// measured on the caller's monotonic clock, never by comparing the wall clocks of two machines.
    case boundedStaleness(Duration)
    /// Any replica may respond. Once writes stop, all replicas converge.
    case eventual

    /// A consistency without its parameter.
    public enum Level: String, Hashable, Sendable, CaseIterable, Codable {
        case linearizable, serializable
        case readYourWrites = "read-your-writes"
        case boundedStaleness = "bounded-staleness"
        case eventual
    }

    /// The behaviour of a call when its level is currently unavailable.
    public enum Shortfall: Hashable, Sendable {
        /// Throws `ConsistencyError`: consistency before availability.
        case fail
        /// Retries at `eventual`, and reports that in the receipt. A write that may have taken effect is not retried.
        case degrade
    }

    public var level: Level {
        switch self {
        case .linearizable: .linearizable
        case .serializable: .serializable
        case .readYourWrites: .readYourWrites
        case .boundedStaleness: .boundedStaleness
        case .eventual: .eventual
        }
    }

    /// The token of `readYourWrites`; otherwise the empty one.
    public var session: SessionToken {
        if case .readYourWrites(let token) = self { token } else { SessionToken() }
    }

    func admits(_ staleness: Duration?) -> Bool {
        guard case .boundedStaleness(let bound) = self else { return true }
        return staleness.map { $0 <= bound } ?? false
    }
}
