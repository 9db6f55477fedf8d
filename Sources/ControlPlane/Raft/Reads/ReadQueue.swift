import DequeModule

/// Batches pending linearizable reads. On a leader, they wait until a majority acknowledges a round of heartbeats.
/// On a follower, they are forwarded to the leader, and wait for it to respond with a read index.
struct ReadQueue: Sendable {
    enum Origin: Hashable, Sendable {
        case here(ReadID)
        case follower(NodeID, ticket: ReadID)
    }

    struct Round: Sendable {
        let number: UInt64
        /// The commit index when the round began.
        let index: LogIndex
        let reads: [Origin]
    }

    struct Forwarded: Sendable {
        let ticket: ReadID
        let reads: [ReadID]
        let tick: UInt64
    }

    private(set) var count = 0

    // Leader state.
    /// The reads that arrived since the last round of heartbeats was sent, and wait for the next round.
    private(set) var waiting: [Origin] = []
    private var rounds: Deque<Round> = []
    private(set) var round: UInt64 = 0
    /// The send times of the unconfirmed rounds of heartbeats. Rounds that are sent in the same tick share one entry.
    private var starts: Deque<(round: UInt64, tick: UInt64)> = []
    /// The start of the read lease. It is the send time of the latest heartbeat that a majority has acknowledged.
    private(set) var confirmedTick: UInt64?
    /// Whether this leader has asked another node to take over. If so, it has no read lease for the rest of the term.
    var isLeaseForfeited = false

    // Follower state.
    private(set) var unsent: [ReadID] = []
    private var forwarded: Deque<Forwarded> = []
    /// The ID of the next batch of reads sent to the leader. It starts at a random value, so that a late response to
    /// a request from before a restart is not mistaken for the response to a new one.
    private var nextTicket: UInt64

    init(firstTicket: UInt64) {
        nextTicket = firstTicket
    }

    mutating func startLeading() {
        starts = []
        confirmedTick = nil
        isLeaseForfeited = false
    }

    mutating func wait(_ origin: Origin) {
        waiting.append(origin)
        count += 1
    }

    /// Starts a heartbeat round, assigns the `waiting` reads to it, and returns the round's number.
    ///
    /// - Parameter index: the leader's commit index. Pass nil if the leader is new and its commit index may still lag.
    ///   The reads then keep waiting for a later round.
    mutating func startRound(tick: UInt64, index: LogIndex?) -> UInt64 {
        round += 1
        if starts.last?.tick != tick { starts.append((round, tick)) }
        if let index, !waiting.isEmpty {
            rounds.append(Round(number: round, index: index, reads: waiting))
            waiting = []
        }
        return round
    }

    /// Records that a majority acknowledged the heartbeats up to `round`, and returns the reads that waited for them.
    /// - Parameter oldest: heartbeats sent before this tick are too old to extend the read lease, and are discarded.
    mutating func confirmed(through round: UInt64, oldest: UInt64) -> [Round] {
        while let start = starts.first, start.round <= round || start.tick < oldest {
            if start.round <= round { confirmedTick = start.tick }
            starts.removeFirst()
        }
        var done: [Round] = []
        while let first = rounds.first, first.number <= round {
            count -= first.reads.count
            done.append(first)
            rounds.removeFirst()
        }
        return done
    }

    mutating func forward(_ id: ReadID) {
        unsent.append(id)
        count += 1
    }

    mutating func sendUnsent(tick: UInt64) -> ReadID {
        let ticket = ReadID(nextTicket)
        nextTicket &+= 1
        forwarded.append(Forwarded(ticket: ticket, reads: unsent, tick: tick))
        unsent = []
        return ticket
    }

    mutating func takeForwarded(_ ticket: ReadID) -> [ReadID] {
        guard let position = forwarded.firstIndex(where: { $0.ticket == ticket }) else { return [] }
        count -= forwarded[position].reads.count
        return forwarded.remove(at: position).reads
    }

    mutating func expire(before tick: UInt64) -> [ReadID] {
        var expired: [ReadID] = []
        while let first = forwarded.first, first.tick < tick {
            count -= first.reads.count
            expired += first.reads
            forwarded.removeFirst()
        }
        return expired
    }

    mutating func abandon() -> [Origin] {
        var all = rounds.flatMap(\.reads) + waiting
        all += (forwarded.flatMap(\.reads) + unsent).map { .here($0) }
        rounds = []
        waiting = []
        forwarded = []
        unsent = []
        count = 0
        return all
    }
}
