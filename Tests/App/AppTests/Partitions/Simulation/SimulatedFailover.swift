import ApusPlacement

@testable import ApusApp

/// The fault "one database loses its last commits": a standby that lags takes the place of a partition's server.
///
/// It strikes once in every third seed, between two reshardings, where the stock must stay right although an owner may keep
/// running. In another third it strikes at any time, and only the invariants of slots and rows hold afterwards.
final class SimulatedFailover {
    /// The contents of a partition's server at one moment. Partition 1's server also has the catalog.
    private struct Snapshot {
        let fences: [(epoch: Int, writers: [Int])]
        let slots: [Int: SlotState]
        let pool: StockPool
        let rows: [Int: SimulatedRow]
        let log: [Int]?
        let cursors: [Int: SimulatedStorage.Cursor]
        let queuedUntil: Int
        let records: SimulatedStorage.Records
        let catalog: PartitionCatalog

        init(of storage: SimulatedStorage, catalog: PartitionCatalog) {
            fences = [storage.control, storage.inventory].map { ($0.epoch, $0.writers) }
            slots = storage.slots
            pool = storage.pool
            rows = storage.rows
            log = storage.log
            cursors = storage.cursors
            queuedUntil = storage.queuedUntil
            records = storage.records
            self.catalog = catalog
        }

        func restore(_ storage: SimulatedStorage, in cluster: SimulatedCluster) {
            for (fence, saved) in zip([storage.control, storage.inventory], fences) {
                fence.epoch = saved.epoch
                fence.writers = saved.writers
            }
            storage.slots = slots
            storage.pool = pool
            storage.rows = rows
            storage.log = log
            storage.cursors = cursors
            storage.queuedUntil = queuedUntil
            storage.records = records
            if storage.number == 1 { cluster.catalog = catalog }
        }
    }

    private static let maxLag: Int = 12_000

    /// The partition whose server has failed over.
    private(set) var victim: Int?
    /// The orders of which a commit was lost.
    var lostOrders: Set<Int> = []
    /// Whether a standby has begun to lag, and is not promoted yet.
    private(set) var isLagging: Bool = false
    /// The units of the sales that were lost.
    private(set) var lostSales: Int64 = 0
    /// Whether the victim could not know of all that it had lost before it sold again.
    private(set) var mayOversell: Bool = false
    /// The number of verifications that have begun.
    var rounds: Int64 = 0
    let isAcrossResharding: Bool
    let isEnabled: Bool

    init(seed: UInt64) {
        isEnabled = seed.isMultiple(of: 3)
        isAcrossResharding = seed % 3 == 1
    }

    var hasCrossed: Bool { isAcrossResharding && victim != nil }
    /// Whether a resharding may begin or be cancelled now.
    var allowsChange: Bool { !isLagging || isAcrossResharding }

    /// Call it once a second. `then` runs after the failover, with the last version of each row that has lost a commit.
    func disturb(_ cluster: SimulatedCluster, then: @escaping ([Int: SimulatedRow]) -> Void) {
        let world: SimulatedWorld = cluster.world
        let members: [Int] = cluster.catalog.members.map(\.number)
        if isAcrossResharding, victim == nil, !isLagging, world.hasFaults, world.draw(1, 3) == 1,
            let number = world.pick([1] + cluster.catalog.participants)
        {
            isLagging = true
            return world.after(world.draw(0, 1_000)) { self.cross(cluster.storages[number - 1], in: cluster) }
        }
        guard isEnabled, victim == nil, !isLagging, !cluster.catalog.isResharding, members.count > 1,
            world.now + Self.maxLag < SimulatedWorld.faultsEnd,
            let number = world.draw(0, 1) == 0 ? 1 : world.pick(Array(members.dropFirst()))
        else { return }
        isLagging = true
        let storage: SimulatedStorage = cluster.storages[number - 1]
        let snapshot = Snapshot(of: storage, catalog: cluster.catalog)
        // A recall, as for a change of stock, makes returns and new loans part of what is lost.
        if world.draw(0, 2) > 0 { cluster.storages[0].queuedUntil = world.now + 2_000 }
        world.after(world.draw(100, Self.maxLag)) { [self] in
            isLagging = false
            victim = number
            world.count(number == 1 ? .failoverOfHome : .failoverOfBorrower)
            let lost: [Int: SimulatedRow] = promote(snapshot, of: storage, in: cluster)
            lostOrders = Set(lost.keys)
            lostSales = lost.values.filter { $0.state == .sold }.reduce(0) { $0 + $1.quantity }
            then(lost)
        }
    }

    /// Records that a partition may sell without knowing all that its peers have seen. It matters only for the victim.
    func excuseOverselling(at number: Int) { if number == victim { mayOversell = true } }

    /// The owner keeps running, and must notice the new server by itself.
    private func cross(_ storage: SimulatedStorage, in cluster: SimulatedCluster) {
        let world: SimulatedWorld = cluster.world
        let snapshot = Snapshot(of: storage, catalog: cluster.catalog)
        func strike() {
            // A loss without a change of the slots teaches little, so it is the exception.
            if snapshot.slots == storage.slots, world.hasFaults, world.draw(1, 200) > 1 {
                return world.after(world.draw(1, 100), strike)
            }
            isLagging = false
            victim = storage.number
            if snapshot.slots != storage.slots { world.count(.failoverAcrossResharding) }
            let affected: [Int] = (0..<SimulatedCluster.slotCount).filter { cluster.home(of: $0) === storage }
            snapshot.restore(storage, in: cluster)
            storage.run += 1
            for slot in affected { cluster.rebase(slot, on: cluster.home(of: slot)) }
        }
        world.after(world.draw(10, Self.maxLag >> world.draw(0, 6)), strike)
    }

    private func promote(_ snapshot: Snapshot, of storage: SimulatedStorage, in cluster: SimulatedCluster)
        -> [Int: SimulatedRow]
    {
        // A version that another server has too is not lost.
        let lost: [Int: SimulatedRow] = storage.rows.filter { id, row in
            snapshot.rows[id] != row && cluster.committed[id] == row
                && cluster.storages.allSatisfy { $0 === storage || $0.rows[id] != row }
        }
        snapshot.restore(storage, in: cluster)
        storage.run += 1
        for id in lost.keys { cluster.setCommitted(storage.rows[id], id: id) }
        let restarts: Bool = cluster.world.draw(0, 1) == 0
        for owner in cluster.registry where owner.storage === storage && owner.scope.isAlive {
            if restarts || owner.epoch > storage.control.epoch {
                owner.process.stop(owner)
            } else {
                // The fence would stop it, but the stock must not depend on that.
                owner.run = storage.run
                cluster.world.count(.ownerSurvivesFailover)
            }
        }
        return lost
    }
}
