package import ApusPrimitives
import DequeModule

/// One Raft node as a pure state machine: inputs produce a `Ready`. It has no I/O, clock or randomness of its own.
///
/// It follows Ongaro and Ousterhout, "In search of an understandable consensus algorithm" (USENIX ATC 2014, extended
/// version), and Ongaro's dissertation (Stanford 2014). The comments in the directory Rules cite their sections.
///
/// The owner calls `tick()` at a fixed interval and `step(_:)` for each message. After any input, it takes and
/// processes the `Ready` if `hasReady` is true. Late, duplicated and lost inputs are safe.
package struct Raft: Sendable {
    package let id: NodeID
    package let options: RaftOptions
    var random: SeededRandom

    // The persistent state (Raft paper, figure 2), and how much of it is on disk. See Raft+Storage.swift.
    var term: Term
    var votedFor: NodeID?
    var log: RaftLog
    var snapshot: SnapshotMetadata?
    var writes: WriteQueue
    var isVoteUnwritten = false
    var voteSequence: UInt64 = 0
    var writtenCommit: LogIndex
    var isCommitWriteDue = false
    var heldMessages: Deque<HeldMessage> = []
    var isWritable = true

    // The role and election state. See Raft+Election.swift.
    var role = Standing.Role.follower
    var leader: NodeID?
    var ticks: UInt64 = 0
    var electionElapsed = 0
    var electionTimeout = 0
    /// The number of ticks since the leader's last message. While it is below `electionTicks`, this node considers the
    /// leader alive and denies pre-votes. With `checkQuorum`, it denies real votes too.
    var ticksSinceLeader: Int
    var votes: [(voter: NodeID, isGranted: Bool)] = []

    // How much of the log is committed and applied. See Raft+Ready.swift.
    package internal(set) var commitIndex: LogIndex
    package internal(set) var appliedIndex: LogIndex
    var handedIndex: LogIndex
    var pendingRestore: SnapshotMetadata?

    // The state of a follower. See Raft+Following.swift and Raft+Installing.swift.
    /// The last index through which this node's log is known to match the current leader's log.
    var matchedIndex = LogIndex.zero
    var acknowledgedIndex = LogIndex.zero
    var isResponseOwed = false
    /// Whether a disk write has completed since this follower last acknowledged entries to the leader.
    var hasPersisted = false
    var incoming: IncomingSnapshot?
    var unwrittenChunk: SnapshotChunk?

    // The state of a leader. See Raft+Replication.swift and Raft+Transfer.swift.
    /// The replication progress of every member, including this node, in ascending order of ID.
    var peers: [Progress] = []
    var firstIndexOfTerm = LogIndex.zero
    var heartbeatElapsed = 0
    var isReplicationDue = false
    var transferTarget: NodeID?
    var transferElapsed = 0

    // The pending linearizable reads. See Raft+Reads.swift.
    var reads: ReadQueue

    // The pending output, which the code that drives this node collects with `takeReady()`.
    var messages: [Message] = []
    var readyReads: [Ready.Read] = []
    var rejectedReads: [ReadID] = []
    var chunkRequests: [Ready.ChunkRequest] = []
    var needsSnapshot = false
    var lastStanding: Standing

    /// - Parameters:
    ///   - state: The state on disk; empty for a joining node.
    ///   - applied: The index that the state machine has already applied. If it is behind `state.snapshot`, the first
    ///     `Ready` asks to restore that snapshot.
    ///   - random: The source of election timeouts and read IDs. Outside simulations, use a new seed at every start.
    package init(
        id: NodeID, state: PersistentState, applied: LogIndex, options: RaftOptions = RaftOptions(),
        random: SeededRandom
    ) {
        self.id = id
        self.options = options.normalized
        self.random = random
        term = state.hardState.term
        votedFor = state.hardState.votedFor
        snapshot = state.snapshot
        log = RaftLog(after: state.snapshot)
        log.append(state.entries)
        writes = WriteQueue(durableIndex: log.lastIndex)
        // The stored commit index may lag behind. Every applied entry was committed, so take `applied` into account.
        let known = max(state.hardState.commitIndex, applied)
        commitIndex = max(log.compactedIndex, min(known, log.lastIndex))
        writtenCommit = state.hardState.commitIndex
        appliedIndex = min(applied, commitIndex)
        handedIndex = appliedIndex
        if applied < log.compactedIndex { pendingRestore = state.snapshot }
        incoming = state.partialSnapshot.map(IncomingSnapshot.init)
        // A leader with a read lease assumes that its followers do not vote for `electionTicks` after a heartbeat.
        // This node may have received a heartbeat just before it restarted, so act as if one had just arrived.
        // That is unnecessary if this node is the only voter, or has never seen a leader (term 0).
        let isAlone =
            log.configuration.voters == [id] && !log.configuration.isJoint && log.configurationIndex <= commitIndex
        ticksSinceLeader = term > .zero && !isAlone ? 0 : self.options.electionTicks
        reads = ReadQueue(firstTicket: self.random.next())
        lastStanding = Standing(role: .follower, term: term, leader: nil)
        drawElectionTimeout()
    }
}

extension Raft {
    package var standing: Standing { Standing(role: role, term: term, leader: leader) }
    package var lastIndex: LogIndex { log.lastIndex }
    /// The index of the first entry that is in memory.
    package var firstIndex: LogIndex { log.firstIndex }
    /// The index of the last log entry that is on this node's disk.
    package var durableIndex: LogIndex { writes.durableIndex }
    /// The configuration in effect: the last in the log, committed or not (Ongaro's dissertation, section 4.1).
    package var configuration: Configuration { log.configuration }
    package var hardState: HardState { HardState(term: term, votedFor: votedFor, commitIndex: commitIndex) }
    package var logBytes: Int { log.bytes }

    /// Returns the term of the entry at `index`, or nil if it is compacted or not yet appended.
    package func term(at index: LogIndex) -> Term? { log.term(at: index) }

    /// Returns as many entries as fit in `bytes`, starting at `first`. The entry at `first` is included even if it is
    /// larger. The result is empty if `first` is not in the log.
    package func entries(from first: LogIndex, upTo bytes: Int = .max) -> [Entry] {
        guard first >= log.firstIndex, first <= log.lastIndex else { return [] }
        return log.copy(from: first, through: log.last(from: first, through: log.lastIndex, upTo: bytes))
    }

    package var status: Status {
        Status(
            id: id, standing: standing, commitIndex: commitIndex, appliedIndex: appliedIndex,
            firstIndex: firstIndex, lastIndex: lastIndex, durableIndex: durableIndex, configuration: configuration,
            configurationIndex: log.configurationIndex, snapshot: snapshot, logBytes: log.bytes,
            uncommittedBytes: uncommittedBytes, pendingReads: reads.count, transferTarget: transferTarget,
            successor: successor, isDiskStalled: isDiskStalled, peers: peers.map(\.status))
    }
}

extension Progress {
    fileprivate var status: Status.Peer {
        let shown: Status.Peer.State =
            switch state {
            case .probe: .probing
            case .replicate: .replicating
            case .snapshot(let transfer): .snapshot(index: transfer.snapshot.index, offset: transfer.offset)
            }
        return Status.Peer(
            id: id, state: shown, matchIndex: matchIndex, nextIndex: nextIndex, isRecentlyActive: isRecentlyActive,
            inflightMessages: inflightMessages, inflightBytes: inflightBytes)
    }
}
