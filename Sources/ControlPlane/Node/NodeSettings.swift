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
    /// The maximum number of incomplete proposals and reads. More are rejected with `.overloaded`.
    public var maximumWaiting = 65_536
    /// The maximum bytes of incomplete proposals.
    public var maximumWaitingBytes = 64 << 20
    /// The maximum size of a command, in bytes. A larger command is rejected with `.invalidRequest`.
    public var maximumCommandBytes = 1 << 20
    /// The bytes of applied entries that trigger a snapshot. After a large snapshot, the threshold rises to a quarter
    /// of that snapshot's size, but not beyond 256 MiB.
    public var snapshotAfterBytes = 64 << 20
    /// How long the node applies commands without a break, before it lets the event loop process messages and ticks.
    public var applySlice = Duration.milliseconds(5)
    /// The seed of everything random in the node; nil takes it from the system.
    public var seed: UInt64?

    public init() {}
}
