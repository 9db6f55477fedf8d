import ApusPlacement

/// Counts the work on each slot of a partition, and freezes a slot at a moment when it has none. A value without I/O.
struct SlotGate: Sendable {
    enum Decision: Equatable {
        /// The caller must call `leave` afterwards.
        case admit
        /// The caller asks again after the next change, or after this time.
        case wait(Duration)
        /// Another partition has the slot; nil if it is not known which.
        case redirect(Int?)
        /// The slot is stopped or suspended, or its move has stalled.
        case reject
    }

    /// The longest wait for a slot that neither partition serves.
    static let maxWait: Duration = .seconds(3)

    private(set) var states: [Int: SlotState]
    /// The slots that have no work, and admit none.
    private(set) var frozen: Set<Int> = []
    private var counts: [Int] = Array(repeating: 0, count: PartitionRoute.slotCount)
    private var draining: Set<Int> = []
    private var delay: Duration = .zero
    /// Whether any slot has another state than `owned`. It is stored, because every write asks for it.
    private(set) var isMoving: Bool

    init(_ states: [Int: SlotState]) {
        self.states = states
        isMoving = states.values.contains { $0 != .owned }
    }

    /// Returns whether a write to the slot that commits now stays with its key.
    func acceptsWrites(to slot: Int) -> Bool { states[slot]?.isServed == true && !frozen.contains(slot) }

    /// - Parameter isForwarded: whether another partition has sent the work here.
    mutating func enter(_ slot: Int, isForwarded: Bool, waited: Duration) -> Decision {
        guard let state = states[slot] else { return .redirect(nil) }
        guard state != .stopped, state.phase != .suspended else { return .reject }
        if frozen.contains(slot) || state.phase == .arriving && isForwarded {
            return waited < Self.maxWait ? .wait(Self.maxWait - waited) : .reject
        }
        guard state.isServed else { return .redirect(state.peer) }
        if waited < delay, draining.contains(slot) { return .wait(delay - waited) }
        counts[slot] += 1
        return .admit
    }

    /// Returns whether the slot has become frozen.
    mutating func leave(_ slot: Int) -> Bool {
        counts[slot] -= 1
        guard counts[slot] == 0, draining.contains(slot) else { return false }
        return frozen.insert(slot).inserted
    }

    /// Freezes each of the slots as soon as it is idle, and ends the draining of all others.
    ///
    /// - Parameter delay: how long new work is held back, so that a busy slot becomes idle.
    mutating func drain(_ slots: Set<Int>, delay: Duration) {
        draining = slots.filter { states[$0]?.isServed == true }
        self.delay = delay
        frozen.formUnion(draining.filter { counts[$0] == 0 })
    }

    /// Records a state that is stored, and thaws the slots.
    mutating func set(_ state: SlotState?, of slots: Set<Int>) {
        for slot in slots { states[slot] = state }
        isMoving = states.values.contains { $0 != .owned }
        frozen.subtract(slots)
        draining.subtract(slots)
    }
}
