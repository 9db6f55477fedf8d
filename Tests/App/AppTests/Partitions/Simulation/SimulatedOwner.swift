@testable import ApusApp

/// Follows `Partition` and `PartitionFence`, with the real `SlotGate`. It holds all that an owner loses in a crash.
final class SimulatedOwner {
    typealias Step = SimulatedWorld.Step

    let storage: SimulatedStorage
    let process: SimulatedProcess
    let world: SimulatedWorld
    let scope: SimulatedWorld.Scope
    var epoch: Int = 0
    var gate: SlotGate = SlotGate([:])
    var source: SimulatedMoveSource.State = SimulatedMoveSource.State()
    var borrower: SimulatedInventory.State = SimulatedInventory.State()
    private let id: Int
    /// The run of the server on which it may commit.
    var run: Int

    init(_ id: Int, of storage: SimulatedStorage, in process: SimulatedProcess) {
        self.id = id
        self.storage = storage
        run = storage.run
        self.process = process
        world = process.world
        scope = SimulatedWorld.Scope(in: process.scope)
    }

    var number: Int { storage.number }
    var cluster: SimulatedCluster { process.cluster }
    var slots: [Int: SlotState] { gate.states }
    var isVacated: Bool { !process.catalog.goal.contains(number) && !slots.values.contains(where: \.isAnnounced) }
    private var isOnItsServer: Bool { storage.run == run || world.bug == .ownerNotBoundToServer }

    func raise(_ fence: SimulatedStorage.Fence, failed: @escaping Step, then: @escaping Step) {
        world.after(commitDelay(at: fence, lasting: world.draw(1, 8))) { [self] in
            guard fence.epoch < epoch || world.bug == .epochReused else { return world.after(1, in: scope, failed) }
            fence.epoch = epoch
            cluster.recordWriter(id, of: fence)
            world.after(1, in: scope, during: .takeover, then)
        }
    }

    func verify(then: @escaping Step) {
        world.read(in: scope, storage.control.epoch == epoch && isOnItsServer) { [self] in
            $0 ? then() : process.stop(self)
        }
    }

    /// Runs a transaction, by default on the inventory. It may commit after `failed` has run, or after a crash.
    func commit<Value>(
        to database: SimulatedStorage.Fence? = nil, in task: SimulatedWorld.Scope? = nil,
        during activity: SimulatedWorld.Activity = .other, _ body: @escaping () -> Value, failed: @escaping Step,
        then: @escaping (Value) -> Void
    ) {
        let fence: SimulatedStorage.Fence = database ?? storage.inventory
        let task: SimulatedWorld.Scope = task ?? scope
        if world.fault(oneIn: 100) { return world.after(1, in: task, failed) }
        let isLate: Bool = world.fault(.commitAfterTimeout, oneIn: 25)
        if isLate { world.after(1, in: task, failed) }
        world.after(commitDelay(at: fence, lasting: world.draw(1, isLate ? 500 : 8))) { [self] in
            let isUnchecked = world.bug == .noEpochCheck || world.bug == .onlyControlFenced && database == nil
            guard fence.epoch == epoch && isOnItsServer || isUnchecked else {
                world.count(.fencedCommit)
                return world.after(1, in: scope) { self.process.stop(self) }
            }
            cluster.recordWriter(id, of: fence)
            let before = storage.pool
            let value: Value = body()
            if storage.pool != before { cluster.checkUnits() }
            if isLate { return }
            if world.fault(.commitInDoubt, oneIn: 100) { return world.after(1, in: task, failed) }
            world.after(1, in: task, during: activity) { then(value) }
        }
    }

    func store(_ state: SlotState?, of slots: Set<Int>, generation: Int? = nil, then: @escaping Step) {
        guard !slots.isEmpty else { return then() }
        func write() {
            if world.bug == .switchNotStored, state?.phase == .left { return }
            for slot in slots.sorted() {
                storage.slots[slot] = state
                if let generation, world.bug != .generationNotRaised { storage.records.generations[slot] = generation }
                if state == .stopped { world.check(cluster.failover.hasCrossed, "slot \(slot) was stopped") }
                if state?.phase == .arrived { cluster.checkServing(slot, at: storage) }
            }
        }
        commit(to: storage.control, during: .move, write, failed: { self.process.stop(self) }) { [self] in
            gate.set(state, of: slots)
            then()
        }
    }

    /// Follows `Partition.repair`. During faults, a partition may be unreachable.
    func repair(then: @escaping Step) {
        let own: PartitionSnapshot = storage.snapshot
        var others: [Int: PartitionSnapshot] = [:]
        var asked: Set<Int> = []
        func readSnapshots() {
            let rest: [Int] = SlotRepair.witnesses(of: number, in: process.catalog).filter { asked.insert($0).inserted }
            guard !rest.isEmpty else { return apply(SlotRepair(of: number, own, others: others, in: process.catalog)) }
            for peer in rest where !world.fault(oneIn: 3) {
                others[peer] = cluster.storages[peer - 1].snapshot
                process.learn(others[peer]?.catalog)
            }
            world.after(world.draw(1, 8), in: scope, readSnapshots)
        }
        func apply(_ repair: SlotRepair) {
            guard !repair.isEmpty, world.bug != .noRepair else { return then() }
            func write() {
                // An owner that has paused since it read the slots may want a repair, but cannot commit it.
                world.check(cluster.failover.hasCrossed, "partition \(number) needs a repair without a failover")
                if !repair.superseded.isEmpty { world.count(.supersededSlot) }
                storage.slots.merge(repair.states) { $1 }
                storage.records.superseded.formUnion(repair.superseded.keys)
                cluster.losersOrders.formUnion(storage.rows.filter { repair.superseded[$0.value.slot] != nil }.keys)
            }
            commit(to: storage.control, during: .takeover, write, failed: { self.process.stop(self) }) { [self] in
                for (slot, state) in repair.states { gate.set(state, of: [slot]) }
                then()
            }
        }
        process.learn(own.catalog)
        process.refresh(in: scope, failed: readSnapshots, then: readSnapshots)
    }

    /// Follows `Partition.checkSlots`.
    func checkSlots(in catalog: PartitionCatalog, others: [Int: PartitionSnapshot] = [:], then: Step) {
        SlotRepair(of: number, storage.snapshot, others: others, in: catalog).isEmpty ? then() : process.stop(self)
    }

    /// Continues with the first decision that is not to wait.
    func enter(_ slot: Int, isForwarded: Bool, waited: Int = 0, then: @escaping (SlotGate.Decision) -> Void) {
        let decision = gate.enter(slot, isForwarded: isForwarded, waited: .milliseconds(waited))
        guard case .wait = decision else { return then(decision) }
        if waited == 0 { world.count(.heldRequest) }
        world.after(waited + 5, in: scope) {
            self.enter(slot, isForwarded: isForwarded, waited: 2 * waited + 5, then: then)
        }
    }

    func freeze(_ slots: Set<Int>, delay: Duration, then: @escaping (Set<Int>) -> Void) {
        guard !slots.isEmpty, world.bug != .noFreeze else { return then(slots) }
        gate.drain(slots, delay: delay)
        // It is shorter than the real one, so that more freezes time out.
        let timeout = max(Int(delay / .milliseconds(1)), 25)
        world.after(gate.frozen.isEmpty ? timeout : 0, in: scope, during: .move) { [self] in
            gate.drain([], delay: .zero)
            then(gate.frozen.intersection(slots))
        }
    }

    /// Returns the time until a transaction commits that begins now.
    private func commitDelay(at fence: SimulatedStorage.Fence, lasting duration: Int) -> Int {
        fence.busyUntil = max(fence.busyUntil, world.now) + duration
        return fence.busyUntil - world.now
    }
}
