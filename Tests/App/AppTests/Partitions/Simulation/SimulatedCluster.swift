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
        /// Transactions are serialized.
        var busyUntil: Int = 0
        /// The IDs of the owners that have written, in order.
        var writers: [Int] = []
    }

    /// Follows `CopyCursors`, after a complete scan.
    struct Cursor {
        let log: [Int]
        let position: Int
    }

    /// The tables of `PartitionSnapshot.migration`, and the version of the `MoveReport`.
    struct Records {
        var generations: [Int: Int] = [:]
        var catalog: PartitionCatalog?
        var reportVersion: Int = 0
        var superseded: Set<Int> = []
        /// The IDs of the rows that were set aside.
        var kept: Set<Int> = []
    }

    /// Stands for the start of its server.
    var run: Int = 0
    var records: Records = Records()
    let control: Fence = Fence()
    let inventory: Fence = Fence()
    var slots: [Int: SlotState] = [:]
    var pool: StockPool
    var rows: [Int: SimulatedRow] = [:]
    /// The IDs of changed rows; nil while changes are not captured.
    var log: [Int]?
    /// Differs each time that the log is begun.
    var logID: Int = 0
    /// The cursors by the number of their source.
    var cursors: [Int: Cursor] = [:]
    /// Until this time, an order is in the home's queue.
    var queuedUntil: Int = 0

    init(_ number: Int) {
        pool = StockPool(at: number)
    }

    var number: Int { pool.partition }

    var snapshot: PartitionSnapshot {
        PartitionSnapshot(
            states: slots, generations: records.generations, catalog: records.catalog,
            report: MoveReport(version: records.reportVersion))
    }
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
    /// The storages in the order of their numbers, including those of removed partitions.
    var storages: [SimulatedStorage] = [SimulatedStorage(1)]
    var registry: [SimulatedOwner] = []
    /// The partitions that a cancellation has dropped without their servers.
    var givenUp: Set<Int> = []
    /// The orders that have a row in a generation of their slot that has lost.
    var losersOrders: Set<Int> = []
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
        stock = Int64(world.draw(60, 300) + (failover.isEnabled || failover.isAcrossResharding ? 200 : 0))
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
        if isLoser(storage, of: row.slot) {
            world.count(.writeAtLoser)
            failover.lostOrders.insert(id)
            losersOrders.insert(id)
        } else {
            checkNoOtherServes(row.slot, than: storage)
            world.check(storage.rows[id] == committed[id], "a write of order \(id) was lost, and is repeated")
            setCommitted(row, id: id)
        }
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
        // The source has released the slot, failed over and served it again, all before this commit.
        if storages.contains(where: {
            $0 !== storage && $0.slots[slot]?.isServed == true && $0.number == storage.slots[slot]?.peer
        }) {
            losersOrders.formUnion(rebase(slot, on: storage).keys)
        }
        world.check(
            committed.allSatisfy { $0.value.slot != slot || storage.rows[$0.key] == $0.value },
            "partition \(storage.number) lacks a write of slot \(slot)")
    }

    private func checkNoOtherServes(_ slot: Int, than storage: SimulatedStorage) {
        world.check(
            storages.allSatisfy { $0 === storage || $0.slots[slot]?.isServed != true || isLoser($0, of: slot) },
            "slot \(slot) has two writers")
    }
}
