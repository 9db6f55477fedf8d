/// The slots whose stored states show that a partition has lost its last commits. A value without I/O.
///
/// It is empty for a partition that has lost nothing, even if the catalog is read long after the states.
struct SlotRepair: Sendable, Equatable {
    /// The slots that another partition has in a higher generation, each with that partition. They become `gone`, and their
    /// rows are set aside, because they may have been written since.
    private(set) var superseded: [Int: Int] = [:]
    /// The `left` slots whose targets will not confirm them again, each with its home. They become `gone`.
    private(set) var confirmed: [Int: Int] = [:]
    /// The slots that belong here, and whose current rows no partition has. They become `stopped`.
    private(set) var stopped: Set<Int> = []

    /// - Parameter others: the targets that could be read. They must be read before `own`, unless `own` cannot change.
    init(of number: Int, _ own: PartitionSnapshot, others: [Int: PartitionSnapshot], in catalog: PartitionCatalog) {
        guard own.version <= catalog.version else { return }
        for slot in catalog.goal.indices {
            let (source, target) = (catalog.origin[slot], catalog.goal[slot])
            guard let state = own.states[slot] else {
                if source == number, target == number { stopped.insert(slot) }
                continue
            }
            if source != number {
                let home: Int = target == number ? source : target
                if state.isServed, target != number || !own.hasReceived(slot, in: catalog) { superseded[slot] = home }
                if state.phase == .left { confirmed[slot] = home }
            } else if target == number {
                if !state.isServed, state != .stopped, !catalog.returns(state) { stopped.insert(slot) }
            } else if let other = others[target], other.hasReceived(slot, in: catalog),
                other.generation(of: slot) >= own.generation(of: slot)
            {
                if state.isServed || state.phase == .arriving { superseded[slot] = target }
                if state.phase == .left, other.states[slot] == .owned { confirmed[slot] = target }
            } else if state.phase == .arriving, state != .stopped {
                stopped.insert(slot)
            }
        }
    }

    var isEmpty: Bool { superseded.isEmpty && confirmed.isEmpty && stopped.isEmpty }

    var states: [Int: SlotState] {
        var states: [Int: SlotState] = superseded.merging(confirmed) { home, _ in home }
            .mapValues { SlotState(phase: .gone, peer: $0) }
        for slot in stopped { states[slot] = .stopped }
        return states
    }

    /// Returns the partitions that an owner reads at a takeover. The first one may have lost a catalog that any other has.
    static func witnesses(of number: Int, in catalog: PartitionCatalog) -> [Int] {
        number == 1 ? catalog.members.dropFirst().map(\.number) : catalog.targets(of: number)
    }
}
