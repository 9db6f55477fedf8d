extension PartitionCatalog {
    static let maxPartitions: Int = 64

    /// The partitions that give or take slots in the current resharding, or did before its cancellation, ascending.
    var participants: [Int] {
        Set(movingSlots().flatMap { [origin[$0], goal[$0]] }).union(cancellation?.participants ?? []).sorted()
    }

    func targets(of source: Int) -> [Int] { Set(movingSlots(from: source).map { goal[$0] }).sorted() }

    func movingSlots(from source: Int? = nil, to target: Int? = nil) -> Set<Int> {
        Set(
            origin.indices.filter { slot in
                let from: Int = origin[slot]
                let to: Int = goal[slot]
                return from != to && (source == nil || source == from) && (target == nil || target == to)
            })
    }

    /// Spreads the slots evenly with the fewest moves, so that each partition only gives or only takes.
    ///
    /// - Parameters:
    ///   - addresses: the `Member.address` of each new partition.
    ///   - removed: must not contain the first partition.
    mutating func beginResharding(adding addresses: [String?], removing removed: Set<Int>) {
        startVersion = version + 1
        for address in addresses {
            members.append(Member(number: nextNumber, address: address))
            nextNumber += 1
        }
        let counts: [Int: Int] = Dictionary(origin.map { ($0, 1) }, uniquingKeysWith: +)
        // The remainder of the division stays with those that have the most.
        let kept: [Int] = members.map(\.number).filter { !removed.contains($0) }
            .sorted { counts[$0, default: 0] > counts[$1, default: 0] }
        var room: [Int: Int] = [:]
        for (rank, number) in kept.enumerated() {
            room[number] = origin.count / kept.count + (rank < origin.count % kept.count ? 1 : 0)
        }
        var surplus: [Int] = []
        for (slot, number) in origin.enumerated() {
            if let left = room[number], left > 0 { room[number] = left - 1 } else { surplus.append(slot) }
        }
        let targets: [Int] = kept.flatMap { repeatElement($0, count: room[$0, default: 0]) }
        for (slot, target) in zip(surplus, targets) { goal[slot] = target }
    }

    /// Ends the resharding, once all `participants` have finished.
    mutating func endResharding() {
        origin = goal
        cancellation = nil
        members = members.filter { goal.contains($0.number) }
    }
}
