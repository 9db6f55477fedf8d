@testable import ApusApp

/// Follows `MoveTarget` and `ComponentCopy`, with the real `SlotTransfer` and `ReleasePace`. A scan has one page.
final class SimulatedMoveTarget {
    typealias Step = SimulatedWorld.Step

    private let owner: SimulatedOwner
    private let task: SimulatedWorld.Scope
    private let transfer: SlotTransfer
    private let done: Step
    private var pace: ReleasePace = ReleasePace()
    private var isInSync: Bool = false
    private var position: Int?

    init(_ owner: SimulatedOwner, _ transfer: SlotTransfer, in task: SimulatedWorld.Scope, done: @escaping Step) {
        self.owner = owner
        self.transfer = transfer
        self.task = task
        self.done = done
        position = owner.storage.cursors[transfer.source]
    }

    private var world: SimulatedWorld { owner.world }
    private var source: SimulatedStorage { owner.cluster.storages[transfer.source - 1] }
    private var arriving: Set<Int> { transfer.slots(.arriving, in: owner.slots) }

    func step() {
        guard transfer.slots(.owned, in: owner.slots) != transfer.slots else { return done() }
        owner.store(transfer.state(.arriving), of: transfer.becomingArriving(owner.slots)) { [self] in
            if isInSync, !arriving.isEmpty { return catchUp() }
            synchronize(transfer.request(owner.slots), then: catchUp)
        }
    }

    private func retry() {
        isInSync = false
        position = owner.storage.cursors[transfer.source]
        world.after(100, in: task, step)
    }

    private func catchUp() {
        guard !arriving.isEmpty else { return retry() }
        let isScan: Bool = position == nil
        copy(arriving, isFinal: false) { [self] in
            if isScan { return step() }
            var request: MoveRequest = transfer.request(owner.slots)
            pace.ask(for: arriving, in: &request)
            // With 256 slots, a request names only some of them.
            request.release = Set(request.release.sorted().prefix(world.draw(1, 3)))
            synchronize(request, then: step)
        }
    }

    private func synchronize(_ request: MoveRequest, then: @escaping Step) {
        SimulatedMover(owner: owner).send(request, to: transfer.source, in: task) { [self] response in
            guard let response else { return retry() }
            if !request.release.isEmpty { pace.record(response) }
            let released: Set<Int> = transfer.becomingArrived(owner.slots, on: response)
            take(released) { [self] in
                owner.store(.owned, of: transfer.becomingOwned(owner.slots, on: response)) { [self] in
                    if !released.isEmpty { return synchronize(transfer.request(owner.slots), then: then) }
                    isInSync = transfer.slots(.arrived, in: owner.slots).isEmpty
                    then()
                }
            }
        }
    }

    private func take(_ released: Set<Int>, then: @escaping Step) {
        guard !released.isEmpty else { return then() }
        copy(world.bug == .noFinalCatchUp ? [] : released, isFinal: true) { [self] in
            world.count(.switchedSlot)
            if source.rows.values.contains(where: { $0.state == .held && released.contains($0.slot) }) {
                world.count(.movedReservation)
            }
            owner.store(transfer.state(.arrived), of: released, then: then)
        }
    }

    private func copy(_ slots: Set<Int>, isFinal: Bool, then: @escaping Step) {
        world.read(in: task, during: .move, position == nil ? Array(source.rows.keys) : []) { [self] scanned in
            world.read(in: task, during: .move, source.log ?? []) { [self] log in
                world.read(in: task, during: .move, source.rows) { [self] rows in
                    let ids: [Int] = scanned + log.dropFirst(position ?? 0)
                    func write() {
                        for id in ids {
                            guard let row = rows[id], slots.contains(row.slot) else { continue }
                            owner.storage.rows[id] = row
                            if isFinal { world.count(.finalChange) }
                        }
                        if !isFinal { owner.storage.cursors[transfer.source] = log.count }
                    }
                    owner.commit(in: task, during: .move, write, failed: retry) { [self] in
                        if !isFinal { position = log.count }
                        then()
                    }
                }
            }
        }
    }
}
