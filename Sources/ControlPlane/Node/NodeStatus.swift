public import ApusRaft

/// The state of a node, for diagnostics, health checks and tests.
public struct NodeStatus: Sendable {
    /// The status of the Raft core.
    public let raft: Status
    /// Whether the node receives the log without voting.
    public let isLearner: Bool
    /// The most recently removed members, in order of removal.
    public let removed: [NodeID]
    /// The members of the current configuration with their known addresses, in ascending order of ID.
    public let members: [Member]
    /// The leader and its address, if known.
    public let leader: Member?
    /// The last index applied to the state machine.
    public let appliedIndex: LogIndex
    /// The number of pending requests: proposals, reads, and messages for the leader.
    public let waiting: Int
    /// The number of sessions in the table that deduplicates proposals. A node opens a new session after each start.
    public let sessions: Int
    /// The number of leader changes that this node has observed since it started, including the first election.
    public let leaderChanges: Int
    public let isTakingSnapshot: Bool
    /// Whether the node is restoring a snapshot, which delays linearizable reads.
    public let isRestoring: Bool

    init(_ driver: Driver) {
        raft = driver.raft.status
        members = driver.raft.configuration.members.map { driver.known[$0] ?? Member($0) }
        isLearner = raft.configuration.learners.contains(driver.id)
        removed = driver.memberTable.removed
        leader = driver.leader
        appliedIndex = driver.appliedIndex
        waiting = driver.inbox.waiting
        sessions = driver.sessions.count
        leaderChanges = driver.metrics.leaderChangesSeen
        isTakingSnapshot = driver.isTakingSnapshot
        isRestoring = driver.restoring != nil
    }
}
