import ApusPlacement

@testable import ApusApp

/// The reservation of an order, which is the only kind of row in the model.
struct SimulatedRow: Equatable {
    enum State { case held, sold, released }

    let slot: Int
    let quantity: Int64
    var state: State
}

/// The control database and the inventory database of a partition.
final class SimulatedStorage {
    final class Fence {
        var epoch: Int = 0
        /// Transactions take turns.
        var busyUntil: Int = 0
        /// The IDs of the owners that have written, in order.
        var writers: [Int] = []
    }

    let control: Fence = Fence()
    let inventory: Fence = Fence()
    var slots: [Int: SlotState] = [:]
    var pool: StockPool
    var rows: [Int: SimulatedRow] = [:]
    /// The IDs of changed rows; nil while changes are not captured.
    var log: [Int]?
    /// The position in the log of each source whose rows have been scanned.
    var cursors: [Int: Int] = [:]
    /// Until this time, an order is in the home's queue.
    var queuedUntil: Int = 0

    init(_ number: Int) {
        pool = StockPool(at: number)
    }

    var number: Int { pool.partition }
}

/// The servers that all processes share, and the invariants of their data.
final class SimulatedCluster {
    /// Few slots keep each of them busy.
    static let slotCount: Int = 8

    let world: SimulatedWorld
    let stock: Int64
    let leases: SimulatedLeases
    let failover: SimulatedFailover
    var catalog: PartitionCatalog = PartitionCatalog(components: [])
    /// By number, including removed partitions.
    var storages: [SimulatedStorage] = [SimulatedStorage(1)]
    var registry: [SimulatedOwner] = []
    var takeovers: Int = 0
    var orders: Int = 0
    var activeBuyers: Int = 0
    /// The last committed version of each row, wherever it was written. Only the invariants use it.
    private(set) var committed: [Int: SimulatedRow] = [:]
    private var units: [SimulatedRow.State: Int64] = [:]

    init(_ world: SimulatedWorld, failover: SimulatedFailover) {
        self.world = world
        self.failover = failover
        // Shares must still be lent when the failover strikes.
        stock = Int64(world.draw(60, 300) + (failover.isEnabled ? 200 : 0))
        leases = SimulatedLeases(world)
        catalog.origin = Array(repeating: 1, count: Self.slotCount)
        catalog.goal = catalog.origin
        storages[0].pool.available = stock
        for slot in 0..<Self.slotCount { storages[0].slots[slot] = .owned }
    }

    var sold: Int64 { units[.sold, default: 0] }
    var held: Int64 { units[.held, default: 0] }

    /// Returns the latest owner that matches. During faults, the caller may only know a former one.
    func route(_ matches: (SimulatedOwner) -> Bool) -> SimulatedOwner? {
        let found: [SimulatedOwner] = registry.filter { $0.scope.isAlive && matches($0) }
        return world.fault(oneIn: 3) ? world.pick(found) : found.last
    }

    func recordWriter(_ id: Int, of fence: SimulatedStorage.Fence) {
        guard fence.writers.last != id else { return }
        world.check(!fence.writers.contains(id), "a former owner has written after its successor")
        fence.writers.append(id)
    }

    func write(_ row: SimulatedRow, id: Int, to storage: SimulatedStorage) {
        checkNoOtherServes(row.slot, than: storage)
        world.check(storage.rows[id] == committed[id], "a write of order \(id) was lost, and is repeated")
        setCommitted(row, id: id)
        storage.rows[id] = row
        storage.log?.append(id)
        if leases.isDown { world.count(.writeDuringOutage) }
    }

    func setCommitted(_ row: SimulatedRow?, id: Int) {
        if let old = committed[id] { units[old.state, default: 0] -= old.quantity }
        if let row { units[row.state, default: 0] += row.quantity }
        committed[id] = row
    }

    func checkServing(_ slot: Int, at storage: SimulatedStorage) {
        checkNoOtherServes(slot, than: storage)
        world.check(
            committed.allSatisfy { $0.value.slot != slot || storage.rows[$0.key] == $0.value },
            "partition \(storage.number) lacks a write of slot \(slot)")
    }

    private func checkNoOtherServes(_ slot: Int, than storage: SimulatedStorage) {
        world.check(
            storages.allSatisfy { $0 === storage || $0.slots[slot]?.isServed != true }, "slot \(slot) has two writers")
    }
}
