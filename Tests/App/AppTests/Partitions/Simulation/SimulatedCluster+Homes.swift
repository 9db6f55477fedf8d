@testable import ApusApp

/// The invariants of the slots after a failover across a resharding, when two partitions can serve one slot for a while.
extension SimulatedCluster {
    var members: [SimulatedStorage] { catalog.members.map { storages[$0.number - 1] } }

    /// Returns the partition that has the rows of the slot's highest generation.
    func home(of slot: Int) -> SimulatedStorage? {
        storages.filter { $0.slots[slot].map { $0.phase != .arriving } == true }
            .max { $0.records.generations[slot, default: 0] < $1.records.generations[slot, default: 0] }
    }

    /// Returns whether a partition has gone back to a generation of the slot that another one has replaced.
    func isLoser(_ storage: SimulatedStorage, of slot: Int) -> Bool {
        failover.hasCrossed && failover.victim == storage.number && home(of: slot) !== storage
    }

    /// Accepts a partition's rows of a slot as the committed ones, and returns the previous versions of those that differ.
    @discardableResult
    func rebase(_ slot: Int, on storage: SimulatedStorage?) -> [Int: SimulatedRow] {
        let rows: [Int: SimulatedRow] = storage?.rows.filter { $0.value.slot == slot } ?? [:]
        let lost: [Int: SimulatedRow] = committed.filter { $0.value.slot == slot && rows[$0.key] != $0.value }
        for id in Set(lost.keys).union(rows.keys) where committed[id] != rows[id] {
            failover.lostOrders.insert(id)
            setCommitted(rows[id], id: id)
        }
        return lost
    }

    func checkLosersRows() {
        guard let loser = members.first(where: { $0.number == failover.victim }) else { return }
        world.check(losersOrders.isSubset(of: loser.records.kept), "the loser's rows were not kept")
    }
}
