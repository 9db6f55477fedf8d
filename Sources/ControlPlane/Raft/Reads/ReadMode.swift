/// How a linearizable read confirms leadership.
public enum ReadMode: Hashable, Sendable {
    /// Waits for a majority to acknowledge a round of heartbeats (Ongaro's dissertation, section 6.4).
    case quorum
    /// Relies on a recently acknowledged heartbeat (a leader lease; Ongaro's dissertation, 6.4.1). This saves a round
    /// trip, but assumes that clock drift stays within `RaftOptions.leaseMarginTicks`. With no valid lease, acts like
    /// `.quorum`.
    case lease
}
