@testable import ApusApp

/// Follows `MoveTarget` and `ComponentCopy`, with the real `SlotTransfer` and `ReleasePace`. A scan has one page.
final class SimulatedMoveTarget {
    typealias Step = SimulatedWorld.Step

    private let owner: SimulatedOwner
    private let task: SimulatedWorld.Scope
    private let transfer: SlotTransfer
    private let startVersion: Int
    private let done: Step
    private var history: [Int] = []
    private var pace: ReleasePace = ReleasePace()
    private var isInSync: Bool = false
    private var position: Int?

    init(
        _ owner: SimulatedOwner, _ transfer: SlotTransfer, startVersion: Int, in task: SimulatedWorld.Scope,
        done: @escaping Step
    ) {
        self.startVersion = startVersion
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
        let new: Set<Int> = transfer.becomingArriving(owner.slots)
        guard new.isEmpty else {
            return discardCopy { [self] in owner.store(transfer.state(.arriving), of: new, then: step) }
        }
        if isInSync, !arriving.isEmpty, !transfer.isHalted { return catchUp() }
        if !isInSync { history = currentHistory }
        synchronize(transfer.request(owner.slots), then: transfer.isHalted ? retry : catchUp)
    }

    private var currentHistory: [Int] { [startVersion, world.bug == .copyTrusted ? 0 : source.run] }

    private func discardCopy(then: @escaping Step) {
        let slots: Set<Int> = arriving
        func write() {
            owner.storage.rows = owner.storage.rows.filter { !slots.contains($0.value.slot) }
            if world.bug != .cursorsKept { owner.storage.cursors[transfer.source] = nil }
        }
        func forget() { owner.storage.records.histories[transfer.source] = nil }
        owner.commit(in: task, during: .move, write, failed: retry) { [self] in
            position = owner.storage.cursors[transfer.source]
            owner.commit(to: owner.storage.control, in: task, forget, failed: retry, then: then)
        }
    }

    private func checkHistory(then: @escaping Step) {
        let stored: [Int]? = owner.storage.records.histories[transfer.source]
        guard stored != history else { return then() }
        guard stored == nil else { return discardCopy { self.checkHistory(then: then) } }
        owner.commit(
            to: owner.storage.control, in: task,
            { [self, history] in owner.storage.records.histories[transfer.source] = history },
            failed: retry, then: then)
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
            func confirm() {
                owner.store(.owned, of: transfer.becomingOwned(owner.slots, on: response)) { [self] in
                    if !released.isEmpty { return synchronize(transfer.request(owner.slots), then: then) }
                    isInSync = transfer.slots(.arrived, in: owner.slots).isEmpty
                    then()
                }
            }
            owner.store(.stopped, of: transfer.becomingStopped(owner.slots, on: response)) {
                self.take(released, then: confirm)
            }
        }
    }

    private func take(_ released: Set<Int>, then: @escaping Step) {
        guard !released.isEmpty else { return then() }
        copy(world.bug == .noFinalCatchUp ? [] : released, isFinal: true) { [self] in
            guard currentHistory == history else { return retry() }
            world.count(.switchedSlot)
            if source.rows.values.contains(where: { $0.state == .held && released.contains($0.slot) }) {
                world.count(.movedReservation)
            }
            owner.store(transfer.state(.arrived), of: released, generation: transfer.version, then: then)
        }
    }

    private func copy(_ slots: Set<Int>, isFinal: Bool, then: @escaping Step) {
        checkHistory { [self] in
            guard isFinal, position == nil else { return copyPage(slots, isFinal: isFinal, then: then) }
            copyPage(arriving, isFinal: false) { self.copyPage(slots, isFinal: true, then: then) }
        }
    }

    private func copyPage(_ slots: Set<Int>, isFinal: Bool, then: @escaping Step) {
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
