/// The slots of one partition that are in a move which the catalog does not have. A value without I/O.
///
/// A cancellation leaves such slots behind, and so does a database that has lost its last commits.
struct StraySlots: Sendable, Equatable {
    /// The partition has their current rows, and stores them as `owned`.
    private(set) var kept: Set<Int> = []
    /// Their rows are a partial copy, which the partition deletes.
    private(set) var copied: Set<Int> = []
    /// Their rows are outdated, and must be deleted before the slots can arrive again.
    private(set) var gone: Set<Int> = []

    init(of number: Int, _ states: [Int: SlotState], in catalog: PartitionCatalog) {
        for (slot, state) in states {
            let wasHere: Bool = catalog.origin[slot] == number
            let belongsHere: Bool = catalog.goal[slot] == number
            switch state.phase {
            case .arrived where wasHere, .leaving where wasHere && belongsHere: kept.insert(slot)
            case .arriving where !wasHere && !belongsHere: copied.insert(slot)
            case .gone where !wasHere: gone.insert(slot)
            default: if wasHere, belongsHere, catalog.returns(state) { kept.insert(slot) }
            }
        }
    }

    var isEmpty: Bool { kept.isEmpty && copied.isEmpty && gone.isEmpty }
}
