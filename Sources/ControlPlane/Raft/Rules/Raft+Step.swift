import ApusPrimitives

// Message dispatch and term updates (Raft paper, section 5.1).
extension Raft {
    /// Processes a message. Stale, duplicated, misaddressed and malformed messages are harmless.
    package mutating func step(_ message: Message) {
        guard message.to == id, message.from != id, message.isPlausible else { return }
        switch message.body {
        // A pre-vote request or grant carries the term of a possible future election. Do not adopt that term.
        case .preVoteRequest(let lastIndex, let lastTerm):
            return handlePreVoteRequest(message, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preVote(granted: true):
            return countPreVote(from: message.from, for: message.term, isGranted: true)
        default: break
        }
        if message.term < term { return rejectStale(message) }
        if message.term > term {
            // A node that has lost contact with a working leader could depose it by requesting votes in a higher term.
            // So ignore the request if this node still has a live leader (`withholdsVote`; Raft dissertation, 4.2.3).
            // A leadership transfer is exempt, because the leader itself asked for that election.
            if case .voteRequest(_, _, isTransfer: false) = message.body, withholdsVote { return }
            becomeFollower(in: message.term, leader: nil)
        }
        dispatch(message)
    }

    private mutating func dispatch(_ message: Message) {
        let from = message.from
        switch message.body {
        case .append, .heartbeat, .snapshot, .timeoutNow:
            if acceptLeader(from: from) { dispatchFromLeader(message) }
        case .voteRequest(let lastIndex, let lastTerm, let isTransfer):
            handleVoteRequest(from: from, lastIndex: lastIndex, lastTerm: lastTerm, isTransfer: isTransfer)
        case .vote(let granted): countVote(from: from, isGranted: granted)
        case .preVote(let granted): countPreVote(from: from, for: term.next, isGranted: granted)
        case .appendAccepted(let lastIndex): appendAccepted(by: from, lastIndex: lastIndex)
        case .appendRejected(let rejected, let hint, let hintTerm):
            appendRejected(by: from, rejectedIndex: rejected, hintIndex: hint, hintTerm: hintTerm)
        case .heartbeatAnswer(let round): handleHeartbeatResponse(by: from, round: round)
        case .snapshotProgress(let index, let nextOffset):
            snapshotProgressed(at: from, index: index, nextOffset: nextOffset)
        case .proposal(let commands): handleProposal(commands)
        case .readRequest(let ticket): handleReadRequest(from: from, ticket: ticket)
        case .readAnswer(let ticket, let index): handleReadResponse(ticket: ticket, index: index)
        case .preVoteRequest: break
        }
    }

    private mutating func dispatchFromLeader(_ message: Message) {
        switch message.body {
        case .append(let previousIndex, let previousTerm, let entries, let commitIndex):
            handleAppend(
                from: message.from, previousIndex: previousIndex, previousTerm: previousTerm, entries: entries,
                leaderCommit: commitIndex)
        case .heartbeat(let commitIndex, let round):
            commit(through: min(commitIndex, log.lastIndex))
            send(.heartbeatAnswer(round: round), to: message.from)
        case .snapshot(let chunk): handleChunk(chunk, from: message.from)
        case .timeoutNow: campaignForTransfer()
        default: break
        }
    }

    /// Responds to a message from an older term, so that its sender learns the current term (Raft paper, figure 2).
    private mutating func rejectStale(_ message: Message) {
        switch message.body {
        case .append(let previousIndex, _, _, _):
            send(
                .appendRejected(rejectedIndex: previousIndex, hintIndex: .zero, hintTerm: .zero), to: message.from)
        case .heartbeat, .snapshot: send(.heartbeatAnswer(round: 0), to: message.from)
        case .voteRequest: send(.vote(granted: false), to: message.from)
        default: break
        }
    }
}

extension Message {
    /// The upper bound on terms, indexes and offsets in a message. Adding two values below it cannot overflow.
    private static let horizon: UInt64 = 1 << 62

    /// Whether this message is internally consistent, and its numbers are small enough not to overflow in arithmetic.
    var isPlausible: Bool {
        guard term.rawValue < Self.horizon, from.rawValue != 0 else { return false }
        switch body {
        case .append(let previousIndex, let previousTerm, let entries, _):
            var index = previousIndex
            var last = previousTerm
            for entry in entries {
                guard entry.index == index.next, entry.term >= last else { return false }
                index = entry.index
                last = entry.term
            }
            return index.rawValue < Self.horizon && last <= term
        case .snapshot(let chunk):
            return chunk.offset < Self.horizon && chunk.snapshot.index.rawValue < Self.horizon
                && chunk.snapshot.term <= term && chunk.snapshot.index > .zero
                && (chunk.isLast || !chunk.bytes.isEmpty)
        case .voteRequest(_, let lastTerm, _): return lastTerm < term
        case .appendRejected(let rejectedIndex, let hintIndex, _): return hintIndex <= rejectedIndex
        case .snapshotProgress(_, let nextOffset): return nextOffset < Self.horizon
        default: return true
        }
    }
}
