/// The state of a node, for diagnostics and metrics.
public struct Status: Hashable, Sendable {
    public let id: NodeID
    public let standing: Standing
    public let commitIndex: LogIndex
    public let appliedIndex: LogIndex
    public let firstIndex: LogIndex
    public let lastIndex: LogIndex
    /// The index of the last log entry that is stored on this node's disk.
    public let durableIndex: LogIndex
    public let configuration: Configuration
    /// The log index of `configuration`, or 0 if the log has had no configuration entry yet.
    public let configurationIndex: LogIndex
    /// The newest snapshot on disk.
    public let snapshot: SnapshotMetadata?
    public let logBytes: Int
    public let uncommittedBytes: Int
    public let pendingReads: Int
    public let transferTarget: NodeID?
    /// The voter to which this leader should hand over when it stops; nil if there is no suitable one.
    public let successor: NodeID?
    /// Whether a disk write has been in progress for at least `RaftOptions.stalledDiskTicks` ticks.
    public let isDiskStalled: Bool
    /// On a leader, the replication progress of all members, including itself, ordered by ID. Empty on other nodes.
    public let peers: [Peer]

    public struct Peer: Hashable, Sendable {
        public enum State: Hashable, Sendable {
            /// The leader sends one append at a time, until it finds where the peer's log matches its own.
            case probing
            /// The logs match, so the leader sends appends without waiting for earlier ones to be acknowledged.
            case replicating
            /// The entries that the peer needs are no longer in the log, so it is receiving a snapshot.
            case snapshot(index: LogIndex, offset: UInt64)
        }

        public let id: NodeID
        public let state: State
        /// The last index known to be on the peer's disk.
        public let matchIndex: LogIndex
        /// The index of the next entry to send.
        public let nextIndex: LogIndex
        public let isRecentlyActive: Bool
        public let inflightMessages: Int
        public let inflightBytes: Int
    }
}
