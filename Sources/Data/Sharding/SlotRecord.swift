import ApusSQL

/// One shard's record of one slot. It changes only by compare-and-swap.
struct SlotRecord: Sendable, Equatable {
    enum State: String, Sendable, SQLBindable, SQLDecodable {
        /// Serves the slot. Next: `leaving`.
        case owned
        /// Serves, and records the written keys. Next: `frozen`, or back to `owned`.
        case leaving
        /// Serves only reads. Next: `left`, which commits the move, or `leaving` if a writer's grace period ends.
        case frozen
        /// Still has the rows. Next: `gone`.
        case left
        /// Next: `arriving`.
        case gone
        /// Being filled. Next: `arrived`, set by a process that saw `left` in this epoch, or `gone` in a later one.
        case arriving
        /// Serves, and records the written keys until the rows are verified. Next: `owned`.
        case arrived
    }

    var state: State
    /// The fencing token: each attempt to move the slot takes a greater one.
    var epoch: Int64
    /// The other shard of the move.
    var peer = ""
    /// The round under which written keys are recorded. The key lists of earlier rounds are complete.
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
