@testable import ApusApp

/// Follows `MoveTarget` and `ComponentCopy`, with the real `SlotTransfer` and `ReleasePace`. A scan has one page.
final class SimulatedMoveTarget {
    typealias Step = SimulatedWorld.Step

    private let owner: SimulatedOwner
    private let task: SimulatedWorld.Scope
    private let transfer: SlotTransfer
    private let done: Step
    private var history: Int = 0
    private var pace: ReleasePace = ReleasePace()
    private var isInSync: Bool = false
    /// The identity of the source's log when the copy was opened, or nil until then.
    private var log: [Int]?
    private var cursor: SimulatedStorage.Cursor?

    init(_ owner: SimulatedOwner, _ transfer: SlotTransfer, in task: SimulatedWorld.Scope, done: @escaping Step) {
        self.owner = owner
        self.transfer = transfer
        self.task = task
        self.done = done
    }

    private var world: SimulatedWorld { owner.world }
    private var source: SimulatedStorage { owner.cluster.storages[transfer.source - 1] }
    private var arriving: Set<Int> { transfer.slots(.arriving, in: owner.slots) }

    func step() {
        guard transfer.slots(.owned, in: owner.slots) != transfer.slots else { return done() }
        let new: Set<Int> = transfer.becomingArriving(owner.slots)
        guard new.isEmpty else {
            return forget { [self] in owner.store(transfer.state(.arriving), of: new, then: step) }
        }
        if isInSync, !arriving.isEmpty, !transfer.isHalted { return catchUp() }
        if !isInSync, history != currentHistory { (history, log) = (currentHistory, nil) }
        synchronize(transfer.request(owner.slots), then: transfer.isHalted ? retry : catchUp)
    }

    private var currentHistory: Int { world.bug == .copyTrusted ? 0 : source.run }

    /// The position from which the copy can continue, or nil if it needs a scan.
    private var position: Int? { cursor?.log == log ? cursor?.position : nil }

    private func open() {
        guard log == nil else { return }
        log = [world.bug == .cursorsKept ? 0 : source.logID, currentHistory]
        cursor = owner.storage.cursors[transfer.source]
    }

    private func forget(then: @escaping Step) {
        log = nil
        if world.bug == .cursorsKept { return then() }
        owner.commit(
            in: task, during: .move, { [self] in owner.storage.cursors[transfer.source] = nil }, failed: retry,
            then: then)
    }

    private func retry() {
        isInSync = false
        log = nil
        world.after(100, in: task, step)
    }

    private func catchUp() {
        guard !arriving.isEmpty else { return retry() }
        open()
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
        open()
        guard position == nil else { return copyPage(slots, isFinal: isFinal, then: then) }
        func discard() { owner.storage.rows = owner.storage.rows.filter { !slots.contains($0.value.slot) } }
        forget { [self] in
            open()
            owner.commit(in: task, during: .move, discard, failed: retry) {
                self.copyPage(slots, isFinal: isFinal, then: then)
            }
        }
    }

    private func copyPage(_ slots: Set<Int>, isFinal: Bool, then: @escaping Step) {
        world.read(in: task, during: .move, position == nil ? Array(source.rows.keys) : []) { [self] scanned in
            world.read(in: task, during: .move, source.log ?? []) { [self] entries in
                world.read(in: task, during: .move, source.rows) { [self] rows in
                    let ids: [Int] = scanned + entries.dropFirst(position ?? 0)
                    let next = SimulatedStorage.Cursor(log: log ?? [], position: entries.count)
                    func write() {
                        for id in ids {
                            guard let row = rows[id], slots.contains(row.slot) else { continue }
                            owner.storage.rows[id] = row
                            if isFinal { world.count(.finalChange) }
                        }
                        if !isFinal { owner.storage.cursors[transfer.source] = next }
                    }
                    owner.commit(in: task, during: .move, write, failed: retry) { [self] in
                        if !isFinal { cursor = next }
                        then()
                    }
                }
            }
        }
    }
}
