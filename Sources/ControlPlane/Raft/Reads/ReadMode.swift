/// How a linearizable read confirms leadership.
public enum ReadMode: Hashable, Sendable {
    /// Waits for a majority to acknowledge a round of heartbeats (dissertation, section 6.4).
    case quorum
    /// The leader's lease (dissertation, section 6.4.1). It saves the round trip, but assumes that clock drift stays
    /// within `RaftOptions.leaseMarginTicks`. Without a lease, it falls back to `.quorum`.
    case lease
}
