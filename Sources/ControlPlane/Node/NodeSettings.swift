public import ApusRaft

/// The limits and timeouts of a node. They should be the same across a cluster.
public struct NodeSettings: Sendable {
    public enum Ticks: Hashable, Sendable {
        case every(Duration)
        /// No timer runs. The caller, usually a test, advances time by calling `ReplicatedNode.tick()`.
        case byHand
    }

    /// The source of clock ticks. A node starts an election after at least `raft.electionTicks` ticks without a leader.
    public var ticks = Ticks.every(.milliseconds(100))
    public var raft = RaftOptions()
    /// The timeout of a proposal, read or membership change, in ticks. A proposal that fails with `.timeout` is no
    /// longer resent, but may still take effect.
    public var timeoutTicks = 100
    /// The maximum number of pending proposals and reads. Further requests are rejected with `.overloaded`.
    public var maximumWaiting = 65_536
    /// The maximum total size of pending proposals, in bytes.
    public var maximumWaitingBytes = 64 << 20
    /// The maximum size of a command, in bytes. A larger command is rejected with `.invalidRequest`.
    public var maximumCommandBytes = 1 << 20
    /// The minimum number of bytes of log entries that the node applies between snapshots. If the last snapshot was
    /// large, the threshold rises to a quarter of its size, up to 256 MiB.
    public var snapshotAfterBytes = 64 << 20
    /// How long the node applies commands without a break, before it lets the event loop process messages and ticks.
    public var applySlice = Duration.milliseconds(5)
    /// The seed of the node's random number generator. If nil, a random seed is chosen at startup.
    public var seed: UInt64?

    public init() {}
}
