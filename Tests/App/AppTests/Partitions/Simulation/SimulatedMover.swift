@testable import ApusApp

/// Follows `PartitionMover` and `Resharding`, with the real `PartitionCatalog`.
struct SimulatedMover {
    typealias Step = SimulatedWorld.Step

    let owner: SimulatedOwner

    private var world: SimulatedWorld { owner.world }
    private var cluster: SimulatedCluster { owner.cluster }
    private var storage: SimulatedStorage { owner.storage }

    func start() {
        world.repeating(every: 200, in: owner.scope) { again in
            guard owner.process.catalog.isResharding else { return again() }
            owner.process.refresh(in: owner.scope, failed: again) {
                let catalog: PartitionCatalog = owner.process.catalog
                guard catalog.isResharding else { return again() }
                SimulatedMoveSource(owner: owner).begin(catalog) {
                    let task = SimulatedWorld.Scope(in: owner.scope)
                    work(on: catalog, in: task)
                    world.repeating(every: 200, in: task) { poll in
                        guard owner.process.catalog.version != catalog.version else { return poll() }
                        task.hasEnded = true
                        again()
                    }
                }
            }
        }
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
            let transfer = SlotTransfer(from: source, to: owner.number, in: catalog)
            SimulatedMoveTarget(owner, transfer, in: task) { sources.remove(source) }.step()
        }
        let given: Set<Int> = catalog.movingSlots(from: owner.number)
        func finish() {
            guard task.isAlive else { return }
            owner.source.isFinished = true
            if owner.number == 1 { end(catalog, after: catalog.participants.filter { $0 != 1 }[...], in: task) }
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
        func deleteRows() { storage.rows = storage.rows.filter { !gone.contains($0.value.slot) } }
        guard !gone.isEmpty else { return purgeCursors() }
        owner.commit(in: task, during: .move, { storage.log = nil }, failed: failed) {
            owner.commit(in: task, during: .move, deleteRows, failed: failed) {
                owner.store(nil, of: gone, then: purgeCursors)
            }
        }
    }

    private func end(_ catalog: PartitionCatalog, after others: ArraySlice<Int>, in task: SimulatedWorld.Scope) {
        func write() {
            guard cluster.catalog.version == catalog.version else { return }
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
