import ApusPrimitives

extension Partition {
    /// Compares the stored slots with the catalog and the other partitions, and corrects them if commits were lost.
    ///
    /// It runs in a takeover, when no earlier owner can change the slots any more, and before this one serves any.
    func repair() async throws {
        var own: PartitionSnapshot = try await control.read { try PartitionSnapshot.read($0) }
        own.mayHaveLostCommits = try await ServerRun.hasChanged(at: stored[0])
        if let copy = own.catalog { set.learn(copy) }
        await set.refreshIfAvailable()
        var others: [Int: PartitionSnapshot] = [:]
        var asked: Set<Int> = []
        // A newer catalog may name further partitions.
        while case let rest = Set(SlotRepair.witnesses(of: number, in: set.catalog)).subtracting(asked), !rest.isEmpty {
            others.merge(try await set.readSnapshots(rest.sorted())) { known, _ in known }
            asked.formUnion(rest)
        }
        try await own.storeDerivedGenerations(in: control)
        let repair = SlotRepair(of: number, own, others: others, in: set.catalog)
        for (state, entries) in Dictionary(grouping: repair.states, by: \.value) {
            let slots: Set<Int> = Set(entries.map(\.key))
            let superseded: Set<Int> = slots.intersection(repair.superseded.keys)
            if state == .stopped {
                try await stop(slots)
            } else if state.phase == .suspended {
                try await store(state, of: slots)
                logger.error("\(SlotLoss.describe(suspended: slots, for: state.peer))")
            } else {
                try await store(state, of: slots.subtracting(superseded))
                try await store(state, of: superseded, reporting: .superseded)
            }
        }
        if own.mayHaveLostCommits { try await control.transaction(ServerRun.write) }
        let losses: [SlotLoss] = try await control.read { try SlotLoss.read($0) }
        let isDisputed: Bool =
            losses.contains { $0.kind == .superseded || $0.kind == .kept }
            || slots.values.contains { $0 == .stopped || $0.phase == .suspended }
        state.withLock { $0.isDisputed = isDisputed }
    }

    /// Restarts the owner if its slots need a repair, which only a takeover makes.
    ///
    /// - Parameter others: as for `SlotRepair`.
    func checkSlots(in catalog: PartitionCatalog, others: [Int: PartitionSnapshot] = [:]) async throws {
        let own: PartitionSnapshot = try await control.read { try PartitionSnapshot.read($0) }
        guard !SlotRepair(of: number, own, others: others, in: catalog).isEmpty else { return }
        throw restartForRepair()
    }

    /// Stops the owner, and returns the error for its current work.
    func restartForRepair() -> AppError {
        fence.lost.send()
        return AppError("partition \(number) has lost its last commits, and is restarted to repair its slots")
    }

    /// Stops serving slots whose current rows no partition has, until the operator accepts the loss.
    func stop(_ slots: Set<Int>) async throws {
        guard !slots.isEmpty else { return }
        try await store(.stopped, of: slots)
        logger.error("\(SlotLoss.describe(stopped: slots, application: set.layout.application))")
    }

    func store(_ state: SlotState, of slots: Set<Int>, reporting kind: SlotLoss.Kind) async throws {
        guard !slots.isEmpty else { return }
        let loss = SlotLoss(kind: kind, peer: state.peer, slots: slots)
        try await store(state, of: slots) { try loss.write($0) }
        logger.error("\(loss)")
    }

    /// Stores a state for slots that the partition has got under this version of the catalog.
    func store(_ state: SlotState, of slots: Set<Int>, generation: Int) async throws {
        let generations: [Int: Int] = Dictionary(uniqueKeysWithValues: slots.map { ($0, generation) })
        try await store(state, of: slots) { try PartitionSnapshot.write(generations: generations, $0) }
    }
}
