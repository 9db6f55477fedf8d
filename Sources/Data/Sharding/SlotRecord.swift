import ApusSQL

/// What one shard has written down about one slot. It changes only by compare-and-swap.
struct SlotRecord: Sendable, Equatable {
    enum State: String, Sendable, SQLBindable, SQLDecodable {
        /// To `leaving`.
        case owned
        /// Serves, and notes the keys that are written. To `frozen`, or back to `owned`.
        case leaving
        /// Serves reads. To `left`, which decides the move, or back to `leaving` by a writer that has waited for `grace`.
        case frozen
        /// Has its rows still. To `gone`.
        case left
        /// To `arriving`.
        case gone
        /// Is being filled. To `arrived`, by whoever has seen `left` with the same epoch; to `gone` once a later epoch exists.
        case arriving
        /// Serves, and notes the keys that are written, until the rows are verified. To `owned`.
        case arrived
    }

    var state: State
    /// The fencing token: each attempt to move the slot takes a greater one.
    var epoch: Int64
    /// The other shard of the move.
    var peer = ""
    /// Written keys are noted under it. The keys of earlier rounds are complete.
    var round: Int64 = 0
    var graceMilliseconds: Int64 = 0

    var serves: Bool { takesWrites || state == .frozen }
    var takesWrites: Bool { state == .owned || notesWrites }
    var notesWrites: Bool { state == .leaving || state == .arrived }

    func becoming(_ state: State) -> SlotRecord {
        var next = self
        next.state = state
        return next
    }
}

extension SlotRecord {
    /// From the columns `state, epoch, peer, round_number, grace_ms`.
    init(_ row: SQLRow) throws {
        self.init(
            state: try row.decode(at: 0), epoch: try row.decode(at: 1), peer: try row.decode(at: 2),
            round: try row.decode(at: 3), graceMilliseconds: try row.decode(at: 4))
    }
}
