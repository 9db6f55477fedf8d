@testable import ApusApp

/// Follows `PartitionMover` and `Resharding`, with the real `PartitionCatalog`.
struct SimulatedMover {
    typealias Step = SimulatedWorld.Step

    let owner: SimulatedOwner

    private var world: SimulatedWorld { owner.world }
    private var cluster: SimulatedCluster { owner.cluster }
    private var storage: SimulatedStorage { owner.storage }

    func start() {
        var done: PartitionCatalog?
        world.repeating(every: 200, in: owner.scope) { again in
            func begin() {
                let catalog: PartitionCatalog = owner.process.catalog
                run(catalog, failed: again) {
                    done = catalog
                    again()
                }
            }
            guard done != owner.process.catalog else { return again() }
            let isAtRest: Bool = !owner.process.catalog.isResharding && owner.slots.values.allSatisfy { $0 == .owned }
            if isAtRest { begin() } else { owner.process.refresh(in: owner.scope, failed: again, then: begin) }
        }
    }

    private func run(_ catalog: PartitionCatalog, failed: @escaping Step, then: @escaping Step) {
        func start() {
            let task = SimulatedWorld.Scope(in: owner.scope)
            tidy(catalog, in: task)
            world.repeating(every: 500, in: task) { retry in
                guard catalog.isResharding else { return }
                owner.commit(
                    to: storage.control, in: task, { storage.records.reportVersion = catalog.version }, failed: retry
                ) {}
            }
            for target in catalog.targets(of: owner.number) {
                world.repeating(every: 1_000, in: task) { retry in
                    if world.fault(oneIn: 2) { return retry() }
                    owner.checkSlots(in: catalog, others: [target: cluster.storages[target - 1].snapshot]) {
                        let isUnconfirmed: Bool = owner.slots.values.contains(SlotState(phase: .left, peer: target))
                        if isUnconfirmed, world.bug != .comparedOnce { retry() }
                    }
                }
            }
            world.repeating(every: 200, in: task) { poll in
                guard owner.process.catalog != catalog else { return poll() }
                task.hasEnded = true
                then()
            }
        }
        let copy: PartitionCatalog? = world.bug == .catalogNotRecovered ? nil : catalog
        owner.commit(to: storage.control, { storage.records.catalog = copy }, failed: failed) {
            owner.checkSlots(in: catalog) {
                guard catalog.isResharding || !strays(in: catalog).isEmpty else { return then() }
                SimulatedMoveSource(owner: owner).begin(catalog, then: start)
            }
        }
    }

    private func strays(in catalog: PartitionCatalog) -> StraySlots {
        StraySlots(of: owner.number, owner.slots, in: catalog)
    }

    private func tidy(_ catalog: PartitionCatalog, in task: SimulatedWorld.Scope) {
        world.repeating(every: 150, in: task) { retry in
            let strays: StraySlots = self.strays(in: catalog)
            owner.store(.owned, of: strays.kept, generation: catalog.version) {
                let unused: Set<Int> = strays.gone.union(world.bug == .copiesKept ? [] : strays.copied)
                drop(unused, in: task, failed: retry) {
                    owner.store(nil, of: strays.copied.subtracting(unused)) {
                        if task.isAlive { work(on: catalog, in: task) }
                    }
                }
            }
        }
    }

    private func drop(_ slots: Set<Int>, in task: SimulatedWorld.Scope, failed: @escaping Step, then: @escaping Step) {
        guard !slots.isEmpty else { return then() }
        func deleteRows() {
            let due: Set<Int> = world.bug == .losersRowsDeleted ? [] : storage.records.superseded.intersection(slots)
            storage.records.kept.formUnion(storage.rows.filter { due.contains($0.value.slot) }.keys)
            storage.records.superseded.subtract(slots)
            storage.rows = storage.rows.filter { !slots.contains($0.value.slot) }
        }
        owner.commit(in: task, during: .move, deleteRows, failed: failed) { owner.store(nil, of: slots, then: then) }
    }

    func transfer(from source: Int, to target: Int, in catalog: PartitionCatalog) -> SlotTransfer {
        var catalog: PartitionCatalog = catalog
        if world.bug == .releaseWhileHalted { catalog.cancellation = nil }
        return SlotTransfer(from: source, to: target, in: catalog)
    }

    func send(
        _ request: MoveRequest, to number: Int, in task: SimulatedWorld.Scope, then: @escaping SimulatedMoveSource.Reply
    ) {
        world.call(
            from: task, to: cluster.route { $0.number == number },
            { SimulatedMoveSource(owner: $0).respond(to: request, reply: $1) }, then: then)
    }

    private func work(on catalog: PartitionCatalog, in task: SimulatedWorld.Scope) {
        var sources: Set<Int> = Set(catalog.movingSlots(to: owner.number).map { catalog.origin[$0] })
        for source in sources.sorted() {
            let transfer = self.transfer(from: source, to: owner.number, in: catalog)
            SimulatedMoveTarget(owner, transfer, in: task) {
                sources.remove(source)
            }.step()
        }
        guard !catalog.isHalted else { return }
        let given: Set<Int> = catalog.movingSlots(from: owner.number)
        func finish() {
            guard task.isAlive else { return }
            owner.source.isFinished = true
            if owner.number == 1, catalog.isResharding {
                end(catalog, after: catalog.participants.filter { $0 != 1 }[...], in: task)
            }
        }
        world.repeating(every: 150, in: task) { retry in
            let isEarly = world.bug == .rowsDeletedEarly && given.allSatisfy { owner.slots[$0]?.isServed != true }
            guard sources.isEmpty, SlotTransfer.haveGone(given, owner.slots) || isEarly else { return retry() }
            cleanUp(given.intersection(owner.slots.keys), in: task, failed: retry) {
                if catalog.goal.contains(owner.number) || world.bug == .removedWithStock { return finish() }
                guard owner.isVacated else { return retry() }
                SimulatedInventory(owner: owner).sync { $0 ? finish() : retry() }
            }
        }
    }

    private func cleanUp(_ gone: Set<Int>, in task: SimulatedWorld.Scope, failed: @escaping Step, then: @escaping Step)
    {
        func purgeCursors() {
            if world.bug == .cursorsKept { return then() }
            owner.commit(in: task, during: .move, { storage.cursors = [:] }, failed: failed, then: then)
        }
        owner.commit(in: task, during: .move, { storage.log = nil }, failed: failed) {
            drop(gone, in: task, failed: failed, then: purgeCursors)
        }
    }

    private func end(_ catalog: PartitionCatalog, after others: ArraySlice<Int>, in task: SimulatedWorld.Scope) {
        func write() {
            guard cluster.catalog.version == catalog.version else { return }
            cluster.catalog = catalog
            cluster.catalog.endResharding()
            cluster.catalog.version += 1
            if cluster.catalog.members != catalog.members { world.count(.removedPartition) }
            cluster.checkUnits()
        }
        world.repeating(every: 150, in: task) { retry in
            guard let number = others.first else {
                return owner.commit(to: storage.control, in: task, during: .move, write, failed: retry) {
                    owner.process.refresh(in: task, failed: retry) {}
                }
            }
            send(MoveRequest(version: catalog.version), to: number, in: task) {
                $0?.isFinished == true ? end(catalog, after: others.dropFirst(), in: task) : retry()
            }
        }
    }
}
