import ApusPrimitives
import DequeModule

// Elections (Raft paper, section 5.2 and 5.4.1; pre-vote and check-quorum: Ongaro's dissertation, sections 9.6, 6.2 and
// 4.2.3).
extension Raft {
    /// Starts an election without waiting for the election timeout.
    ///
    /// It does nothing on a leader, a non-voter, or a node whose disk is full or stalled. With `checkQuorum`, it also
    /// does nothing on a follower that has recently heard from the leader.
    package mutating func campaign() {
        guard role != .leader, isPromotable, !withholdsVote else { return }
        if options.preVote { startPreVote() } else { startElection(isTransfer: false) }
    }

    /// Starts an election without a pre-vote, because the leader is handing over to this node (Ongaro's dissertation,
    /// 3.10).
    mutating func campaignForTransfer() {
        guard role == .follower, isPromotable else { return }
        // If this election fails, this node should be free to vote for another candidate. It would refuse while it
        // considers the old leader alive, so treat that leader as timed out.
        ticksSinceLeader = options.electionTicks
        startElection(isTransfer: true)
    }

    var isPromotable: Bool { isNeededAsVoter && !isDiskStalled && isWritable }

    /// Whether this node is a voter, or its removal as a voter is not committed yet. A node being removed must still
    /// campaign, because its log may be the only one that is up to date enough to win an election. It does not count
    /// its own vote (Ongaro's dissertation, 4.2.2).
    private var isNeededAsVoter: Bool {
        let configurationIndex = log.configurationIndex
        return configuration.isVoter(id)
            || configurationIndex > commitIndex && log.configuration(at: configurationIndex.previous).isVoter(id)
    }

    /// Whether this node denies votes because it leads or recently heard from a leader (Ongaro's dissertation, 4.2.3).
    var withholdsVote: Bool { options.checkQuorum && hasLiveLeader }

    var hasLiveLeader: Bool { role == .leader || ticksSinceLeader < options.electionTicks }

    /// Restarts the election timer with a random timeout, so that nodes seldom campaign together (Raft paper, section
    /// 5.2).
    mutating func drawElectionTimeout() {
        electionElapsed = 0
        electionTimeout = options.electionTicks + Int.random(in: 0..<options.electionTicks, using: &random)
    }

    // MARK: Role changes

    /// Makes this node a follower in `newTerm`, which must not be less than the current term.
    mutating func becomeFollower(in newTerm: Term, leader newLeader: NodeID?) {
        if newTerm > term { enter(newTerm) }
        abandonReads()
        if role == .leader {
            peers = []
            transferTarget = nil
            chunkRequests = []
            needsSnapshot = false
            // A node denies votes while it believes that a leader is alive. This node was the leader and is stepping
            // down, so mark the leader as timed out. The node can then vote immediately.
            ticksSinceLeader = options.electionTicks
        }
        role = .follower
        leader = newLeader
        votes = []
        drawElectionTimeout()
    }

    private mutating func enter(_ newTerm: Term) {
        term = newTerm
        votedFor = nil
        isVoteUnwritten = true
        matchedIndex = .zero
        acknowledgedIndex = .zero
        isResponseOwed = false
        heldMessages = []
    }

    private mutating func startPreVote() {
        abandonReads()
        role = .preCandidate
        leader = nil
        votes = []
        drawElectionTimeout()
        for voter in otherVoters {
            send(.preVoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm), to: voter, in: term.next)
        }
        countPreVote(from: id, for: term.next, isGranted: true)
    }

    private mutating func startElection(isTransfer: Bool) {
        abandonReads()
        enter(term.next)
        votedFor = id
        role = .candidate
        leader = nil
        votes = []
        drawElectionTimeout()
        for voter in otherVoters {
            send(
                .voteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer), to: voter)
        }
        // The candidate's vote for itself counts only once it is on disk; see `votePersisted()`.
    }

    private var otherVoters: [NodeID] {
        configuration.members.filter { $0 != id && configuration.isVoter($0) }
    }

    private mutating func becomeLeader() {
        role = .leader
        leader = id
        votes = []
        heartbeatElapsed = 0
        electionElapsed = 0
        ticksSinceLeader = 0
        transferTarget = nil
        reads.startLeading()
        peers = []
        firstIndexOfTerm = log.lastIndex.next
        rebuildPeers()
        // A new leader does not know which entries are committed until it commits one of its own (Raft paper, section
        // 8). So it appends an empty entry. The very first entry of a log holds the configuration instead, so that
        // nodes that join later can learn the members from the log.
        let isFirst = log.lastIndex == .zero
        appendAsLeader([isFirst ? .configuration(configuration, context: .empty) : .empty])
    }

    // MARK: Votes

    /// Handles RequestVote (Raft paper, figure 2). A node votes for at most one candidate in each term, and only if the
    /// candidate's log is at least as up to date as its own.
    mutating func handleVoteRequest(from candidate: NodeID, lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool) {
        let isFree = votedFor == nil && leader == nil || votedFor == candidate
        let granted = isFree && isUpToDate(lastIndex: lastIndex, lastTerm: lastTerm) && (isTransfer || !withholdsVote)
        if granted {
            if votedFor != candidate { isVoteUnwritten = true }
            votedFor = candidate
            electionElapsed = 0
            // In a transfer, the old leader is stepping down, so treat that leader as timed out. Otherwise, if this
            // election fails, this node could deny votes in the next one because the old leader still seems alive.
            if isTransfer { ticksSinceLeader = options.electionTicks }
        }
        send(.vote(granted: granted), to: candidate)
    }

    /// Responds whether this node would vote for the sender. Unlike a vote, this changes no state (Ongaro's
    /// dissertation, 9.6).
    mutating func handlePreVoteRequest(_ message: Message, lastIndex: LogIndex, lastTerm: Term) {
        let granted =
            message.term > term && lastTerm < message.term && !hasLiveLeader
            && isUpToDate(lastIndex: lastIndex, lastTerm: lastTerm)
        send(.preVote(granted: granted), to: message.from, in: granted ? message.term : term)
    }

    /// Returns whether the candidate's log is at least as up to date as this one (Raft, end of section 5.4.1).
    private func isUpToDate(lastIndex: LogIndex, lastTerm: Term) -> Bool {
        (lastTerm, lastIndex) >= (log.lastTerm, log.lastIndex)
    }

    mutating func countPreVote(from voter: NodeID, for asked: Term, isGranted: Bool) {
        guard role == .preCandidate, asked == term.next else { return }
        switch count(isGranted, from: voter) {
        case .won: startElection(isTransfer: false)
        case .lost: becomeFollower(in: term, leader: nil)
        case .pending: break
        }
    }

    mutating func countVote(from voter: NodeID, isGranted: Bool) {
        guard role == .candidate else { return }
        switch count(isGranted, from: voter) {
        // Wait until the candidate's term and own vote are on disk. Otherwise, after a crash, the node could forget the
        // term, win the same term again, and write different entries at the same indexes.
        case .won: if isVoteDurable { becomeLeader() }
        case .lost: becomeFollower(in: term, leader: nil)
        case .pending: break
        }
    }

    mutating func votePersisted() {
        if role == .candidate, votedFor == id { countVote(from: id, isGranted: true) }
    }

    private mutating func count(_ isGranted: Bool, from voter: NodeID) -> Quorum.Verdict {
        if configuration.isVoter(voter), !votes.contains(where: { $0.voter == voter }) {
            votes.append((voter, isGranted))
        }
        return Quorum.verdict(of: configuration) { voter in votes.first { $0.voter == voter }?.isGranted }
    }
}
