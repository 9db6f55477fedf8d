/// The state that one partition has stored for one slot. A partition has no rows of a slot without a state.
///
/// In a move, the source goes through `leaving`, `left` and `gone`, and the target through `arriving` and `arrived`.
struct SlotState: Sendable, Hashable {
    enum Phase: String, Sendable, SQLBindable, SQLDecodable {
        case owned
        /// The source serves the slot, and logs changes.
        case leaving
        /// The move is decided. The source's rows no longer change, and the target may still need them.
        case left
        /// The target serves the slot, and the source deletes its rows.
        case gone
        /// The target copies the rows.
        case arriving
        /// The target serves the slot, and the source may still have events of it to publish.
        case arrived
        /// The source may have lost its release of the slot, and cannot ask the target. It keeps the rows.
        case suspended
    }

    static let owned: SlotState = SlotState(phase: .owned, peer: 0)
    /// The slot belongs here, but commits with its rows were lost.
    static let stopped: SlotState = SlotState(phase: .arriving, peer: 0)

    let phase: Phase
    /// The other partition of the move, or 0.
    let peer: Int

    var isServed: Bool { phase == .owned || phase == .leaving || phase == .arrived }

    /// Whether callers are sent here. The source forwards them until the target announces the slot.
    var isAnnounced: Bool { isServed || phase == .left || phase == .suspended }

    static func read(_ connection: any SQLConnection) throws -> [Int: SlotState] {
        var states: [Int: SlotState] = [:]
        for row in try connection.query("SELECT slot, phase, peer FROM apus_partition_slots") {
            states[try row.decode(at: 0)] = try SlotState(phase: row.decode(at: 1), peer: row.decode(at: 2))
        }
        return states
    }

    static func write(_ state: SlotState?, of slots: Set<Int>, _ connection: any SQLConnection) throws {
        try connection.execute(each: slots) { "DELETE FROM apus_partition_slots WHERE slot = \($0)" }
        guard let state else { return }
        try connection.execute(each: slots) {
            "INSERT INTO apus_partition_slots (slot, phase, peer) VALUES (\($0), \(state.phase), \(state.peer))"
        }
    }
}
