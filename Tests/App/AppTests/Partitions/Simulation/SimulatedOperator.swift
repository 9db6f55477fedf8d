import ApusPlacement

@testable import ApusApp

/// Follows `ReshardPlanner`, `ReshardCanceller` and `acceptLosses`, with the real `PartitionCatalog`.
///
/// A cancellation may be interrupted, and may take a new partition for lost although it runs.
final class SimulatedOperator {
    private let cluster: SimulatedCluster
    private let world: SimulatedWorld
    private var isCancelling: Bool = false

    init(of cluster: SimulatedCluster) {
        self.cluster = cluster
        world = cluster.world
    }

    /// Call it once a second.
    func act() {
        for number in cluster.givenUp.sorted() { cluster.storages[0].pool.reclaim(from: number) }
        if cluster.failover.hasCrossed {
            guard world.draw(1, 3) == 1 else { return }
            recoverCatalog()
            acceptLosses()
        }
        if cluster.catalog.isHalted { return cancel() }
        guard cluster.catalog.isResharding else { return begin() }
        if cluster.failover.allowsChange, world.fault(oneIn: 8) { world.after(world.draw(0, 1_000), cancel) }
    }

    private func begin() {
        guard world.hasFaults, cluster.failover.allowsChange,
            cluster.members.allSatisfy({ !$0.slots.values.contains(.stopped) })
        else { return }
        let others: [Int] = cluster.catalog.members.dropFirst().map(\.number)
        let removed: [Int] = others.filter { _ in world.draw(1, 4) <= others.count }
        let added: Int = others.count > 2 ? 0 : removed.isEmpty ? world.draw(1, 2) : world.draw(0, 1)
        cluster.catalog.beginResharding(adding: Array(repeating: nil, count: added), removing: Set(removed))
        cluster.catalog.version += 1
        while cluster.storages.count + 1 < cluster.catalog.nextNumber {
            cluster.storages.append(SimulatedStorage(cluster.storages.count + 1))
        }
    }

    /// The operator names the partitions that the first one has forgotten with `--add`.
    private func recoverCatalog() {
        for copy in cluster.storages.compactMap(\.records.catalog) where copy.succeeds(cluster.catalog) {
            cluster.catalog = copy
        }
    }

    private func acceptLosses() {
        for storage in cluster.members {
            for slot in storage.snapshot.acceptable(beside: cluster.members.map(\.snapshot)).sorted() {
                world.count(.acceptedLoss)
                storage.control.epoch += 1
                storage.slots[slot] = .owned
                storage.records.generations[slot] = cluster.catalog.version
                cluster.rebase(slot, on: storage)
            }
        }
    }

    private func cancel() {
        guard !isCancelling else { return }
        recoverCatalog()
        guard cluster.catalog.isResharding else { return }
        if !cluster.catalog.isHalted {
            cluster.catalog.halt()
            cluster.catalog.version += 1
        }
        if world.fault(.interruptedCancel, oneIn: 5) { return }
        isCancelling = true
        let halted: PartitionCatalog = cluster.catalog
        var found: [Int: PartitionSnapshot] = [:]
        let deadline: Int = world.now + 3_000
        var rest: [Int] = halted.participants.sorted { halted.targets(of: $0).count > halted.targets(of: $1).count }
        func next() {
            guard !rest.isEmpty else { return decide(halted, found) }
            let number: Int = rest.removeFirst()
            if !cluster.failover.isAcrossResharding, !halted.origin.contains(number), world.fault(oneIn: 2) {
                return next()
            }
            read(cluster.storages[number - 1], once: halted, until: deadline) { [self] snapshot in
                found[number] = snapshot
                world.after(world.draw(1, 200), next)
            }
        }
        world.after(world.draw(1, 200), next)
    }

    private func read(
        _ storage: SimulatedStorage, once halted: PartitionCatalog, until deadline: Int,
        then: @escaping (PartitionSnapshot) -> Void
    ) {
        let hasHalted: Bool = storage.records.reportVersion >= halted.version || world.bug == .cancelDoesNotWait
        if hasHalted { return then(storage.snapshot) }
        guard world.now >= deadline else {
            return world.after(100) { self.read(storage, once: halted, until: deadline, then: then) }
        }
        world.count(.ownerFencedByCancel)
        storage.control.epoch += 1
        if storage.snapshot.version <= halted.version, world.bug != .haltNotStored { storage.records.catalog = halted }
        then(storage.snapshot)
    }

    private func decide(_ halted: PartitionCatalog, _ found: [Int: PartitionSnapshot]) {
        isCancelling = false
        var next: PartitionCatalog = halted
        guard next.decideCancellation(found, acceptsLoss: false).isEmpty, cluster.catalog == halted else { return }
        next.version += 1
        cluster.catalog = next
        world.count(next.movingSlots().isEmpty ? .cancelBeforeSwitch : .cancelAfterSwitch)
        for number in halted.participants where found[number] == nil {
            world.count(.givenUpPartition)
            cluster.givenUp.insert(number)
        }
    }
}
