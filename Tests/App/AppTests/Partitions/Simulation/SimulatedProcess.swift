import ApusPrimitives

@testable import ApusApp

/// Follows `PartitionOwner` and `Partition.takeOver`, with the real `OwnerPlan`.
final class SimulatedProcess {
    typealias Step = SimulatedWorld.Step

    let cluster: SimulatedCluster
    let world: SimulatedWorld
    let scope: SimulatedWorld.Scope = SimulatedWorld.Scope()
    var isDraining: Bool = false
    /// Until this time, the process cannot read the catalog.
    var staleUntil: Int = 0
    private(set) var catalog: PartitionCatalog
    private(set) var running: Set<Int> = []
    /// The signals to stop a partition: gracefully with true.
    private var stops: [Int: Bool] = [:]
    private var plan: OwnerPlan
    private var lease: SimulatedLeases.Lease?
    private var penalizedUntil: Int = 0

    init(_ number: Int, of cluster: SimulatedCluster) {
        self.cluster = cluster
        world = cluster.world
        catalog = cluster.catalog
        plan = OwnerPlan(process: "shop-\(number)")
        world.repeating(every: 1_000, in: scope) { self.refresh(in: self.scope, failed: $0, then: $0) }
        world.repeating(every: 300, in: scope, step)
    }

    private var leases: SimulatedLeases { cluster.leases }
    private var time: MonotonicTime { MonotonicTime(nanoseconds: Int64(world.now) * 1_000_000) }

    func refresh(in task: SimulatedWorld.Scope, failed: Step, then: @escaping Step) {
        guard world.now >= staleUntil else { return failed() }
        let before: PartitionCatalog = catalog
        if before.succeeds(cluster.catalog), world.bug != .catalogNotRecovered {
            world.count(.catalogGivenBack)
            cluster.catalog = before
        }
        world.read(in: task, cluster.catalog) { [self] found in
            if found.version > catalog.version || found.version == catalog.version && catalog == before {
                catalog = found
            }
            then()
        }
    }

    func learn(_ copy: PartitionCatalog?) { if let copy, copy.succeeds(catalog) { catalog = copy } }

    /// Stops a partition, and gives up its lease.
    func stop(_ owner: SimulatedOwner) {
        guard !exchange(&owner.scope.hasEnded, with: true) else { return }
        cluster.registry.removeAll { !$0.scope.isAlive }
        release(owner.number) { [self] in
            running.remove(owner.number)
            stops[owner.number] = nil
        }
    }

    private func step(done: @escaping Step) {
        if isDraining, running.isEmpty {
            if !leases.isDown { lease?.expiry = 0 }
            scope.hasEnded = true
            return
        }
        leases.call(from: scope, { [self] in leases.renew(lease, of: plan.process) }, failed: done) { [self] renewed in
            if let lease, lease !== renewed {
                world.count(.expiredLease)
                plan.lostLease(at: time)
            }
            lease = renewed
            decide(with: renewed, done: done)
        }
    }

    private func decide(with lease: SimulatedLeases.Lease, mayRegister: Bool = true, done: @escaping Step) {
        leases.call(from: scope, { self.leases.view }, failed: done) { [self] view in
            let isCandidate: Bool = !isDraining && world.now >= penalizedUntil
            if mayRegister, view.candidates.contains(plan.process) != isCandidate {
                return leases.call(from: scope, { lease.isCandidate = isCandidate }, failed: done) {
                    self.decide(with: lease, mayRegister: false, done: done)
                }
            }
            let known: Set<Int> = running
            let members: [Int] = catalog.members.map(\.number)
            var actions = plan.actions(for: view, partitions: members, running: known, at: time)[...]
            var claimed: [Int] = []
            func next() {
                switch actions.popFirst() {
                case .claim(let number):
                    if isDraining { return next() }
                    leases.call(from: scope, { self.leases.claim(number, with: lease) }, failed: done) {
                        if $0, !known.contains(number) { claimed.append(number) }
                        next()
                    }
                case .release(let number):
                    guard known.contains(number) else { return release(number, then: next) }
                    if world.bug != .noRebalancing || !members.contains(number) { signal(number, isGraceful: true) }
                    next()
                case .abandon(let number):
                    signal(number, isGraceful: false)
                    next()
                case nil:
                    for number in claimed { takeOver(number) }
                    done()
                }
            }
            next()
        }
    }

    private func signal(_ number: Int, isGraceful: Bool) {
        if running.contains(number), stops[number] == nil { stops[number] = isGraceful }
    }

    private func release(_ number: Int, then: @escaping Step) {
        leases.call(from: scope, { [lease] in lease?.partitions.remove(number) }, failed: then) { _ in then() }
    }

    private func takeOver(_ number: Int) {
        running.insert(number)
        cluster.takeovers += 1
        let storage: SimulatedStorage = cluster.storages[number - 1]
        let owner = SimulatedOwner(cluster.takeovers, of: storage, in: self)
        let earlySlots: [Int: SlotState] = storage.slots
        func fail() {
            world.count(.failedTakeover)
            penalizedUntil = world.now + 10_000
            stop(owner)
        }
        func isConfirmed() -> Bool { lease.map { $0.expiry > world.now && $0.partitions.contains(number) } == true }
        func readSlots() {
            world.read(in: scope, during: .takeover, storage.slots) { [self] slots in
                owner.gate = SlotGate(world.bug == .slotsReadBeforeFence ? earlySlots : slots)
                owner.repair { self.serve(owner) }
            }
        }
        world.read(in: scope, during: .takeover, storage.control.epoch) { [self] first in
            world.read(in: scope, during: .takeover, storage.inventory.epoch) { [self] second in
                owner.epoch = max(first, second) + (world.bug == .epochReused ? 0 : 1)
                leases.call(from: scope, during: .takeover, isConfirmed, failed: fail) { hasLease in
                    guard hasLease else { return fail() }
                    owner.raise(storage.control, failed: fail) {
                        owner.raise(storage.inventory, failed: fail, then: readSlots)
                    }
                }
            }
        }
    }

    private func serve(_ owner: SimulatedOwner) {
        if owner.slots.values.contains(where: { $0 != .owned }) { world.count(.takeoverDuringMove) }
        cluster.registry.append(owner)
        world.repeating(every: 1_000, in: owner.scope, owner.verify)
        world.repeating(every: 300, in: owner.scope) { [self] again in
            guard let isGraceful = isDraining ? true : stops[owner.number] else { return again() }
            if isGraceful { world.count(.handover) }
            world.after(isGraceful ? world.draw(1, 500) : 0, in: scope) { self.stop(owner) }
        }
        SimulatedMover(owner: owner).start()
        SimulatedInventory(owner: owner).start()
    }
}
