/// The timeouts and limits of a node. They should be the same across a cluster.
public struct RaftOptions: Hashable, Sendable {
    /// The minimum election timeout, in ticks. Each actual timeout is random, between this value and twice this value.
    public var electionTicks = 10
    /// The heartbeat interval, in ticks; less than `electionTicks`.
    public var heartbeatTicks = 1
    /// Enables pre-vote, so that a partitioned node cannot disrupt the cluster (Ongaro's dissertation, section 9.6).
    public var preVote = true
    /// Makes a leader step down after `electionTicks` without hearing from a majority, and makes followers with a live
    /// leader ignore vote requests. Lease reads need it.
    public var checkQuorum = true
    /// The safety margin of the leader's read lease, in ticks; at least 1.
    ///
    /// A heartbeat that a majority has confirmed rules out another leader for `electionTicks`, counted from sending it.
    /// For that time, minus this margin, the leader serves reads without asking the followers. One tick of margin is
    /// needed because time is counted in whole ticks. Each further tick tolerates a relative clock drift of about
    /// `1 / electionTicks`. A margin of `electionTicks` or more disables the lease, so lease reads become quorum reads.
    public var leaseMarginTicks = 3
    /// The maximum bytes of entries in one append. A larger entry is sent alone.
    public var maximumMessageBytes = 1 << 20
    /// The maximum number of unacknowledged appends for each follower.
    public var maximumInflightMessages = 256
    /// The maximum bytes of unacknowledged appends for each follower.
    public var maximumInflightBytes = 32 << 20
    /// The maximum bytes of uncommitted entries. A leader rejects proposals beyond it.
    public var maximumUncommittedBytes = 64 << 20
    /// The maximum bytes of entries that were returned in `Ready.committed` and are not yet applied.
    public var maximumUnappliedBytes = 16 << 20
    /// The maximum bytes of entries in memory. At this limit, a leader rejects proposals until the log is compacted.
    public var maximumLogBytes = 512 << 20
    /// How many old entries to keep after a snapshot has covered them, so that slow followers can catch up from the
    /// log.
    public var trailingEntries = 5_000
    /// The bytes of applied entries to keep in memory, so that slow followers can catch up without a snapshot. When the
    /// in-memory log exceeds twice this size, its oldest applied entries are dropped. A leader drops only the entries
    /// that every follower already has.
    public var trailingBytes = 4 << 20
    /// The maximum number of linearizable reads that wait for confirmation.
    public var maximumPendingReads = 65_536
    /// The size of a snapshot chunk, in bytes.
    public var snapshotChunkBytes = 256 << 10
    /// The number of ticks after which a pending disk write counts as stalled. A leader with a stalled write steps
    /// down, and no node campaigns while it has one.
    public var stalledDiskTicks = 10

    public init() {}

    var normalized: RaftOptions {
        var clamped = self
        clamped.electionTicks = min(max(2, electionTicks), 1 << 20)
        clamped.heartbeatTicks = min(max(1, heartbeatTicks), clamped.electionTicks - 1)
        clamped.leaseMarginTicks = min(max(1, leaseMarginTicks), clamped.electionTicks)
        clamped.maximumMessageBytes = max(1, maximumMessageBytes)
        clamped.maximumInflightMessages = max(1, maximumInflightMessages)
        clamped.maximumInflightBytes = max(1, maximumInflightBytes)
        clamped.maximumUnappliedBytes = max(1, maximumUnappliedBytes)
        clamped.trailingEntries = max(0, trailingEntries)
        clamped.trailingBytes = max(0, trailingBytes)
        clamped.snapshotChunkBytes = max(1, snapshotChunkBytes)
        clamped.stalledDiskTicks = max(1, stalledDiskTicks)
        return clamped
    }
}
