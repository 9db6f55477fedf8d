@testable import ApusApp

/// Follows `MoveSource`, with the real `SlotTransfer`.
struct SimulatedMoveSource {
    typealias Reply = (MoveRequest.Response?) -> Void

    struct State {
        var catalog: PartitionCatalog?
        var isFinished: Bool = false
        var isLocked: Bool = false
    }

    let owner: SimulatedOwner

    private var world: SimulatedWorld { owner.world }

    func begin(_ catalog: PartitionCatalog, then: @escaping SimulatedWorld.Step) {
        lock {
            owner.source = State(catalog: catalog, isLocked: false)
            then()
        }
    }

    func respond(to request: MoveRequest, reply: @escaping Reply) {
        func unlock(_ response: MoveRequest.Response?) {
            owner.source.isLocked = false
            reply(response)
        }
        func dispatch() {
            guard let catalog = owner.source.catalog, catalog.version == request.version else { return unlock(nil) }
            guard let target = request.target else { return unlock(.init(isFinished: owner.source.isFinished)) }
            handle(
                request, SimulatedMover(owner: owner).transfer(from: owner.number, to: target, in: catalog),
                reply: unlock)
        }
        guard request.version > owner.process.catalog.version else { return lock(then: dispatch) }
        owner.process.refresh(in: owner.scope, failed: { reply(nil) }, then: { lock(then: dispatch) })
    }

    private func lock(then: @escaping SimulatedWorld.Step) {
        guard exchange(&owner.source.isLocked, with: true) else { return then() }
        world.after(20, in: owner.scope) { lock(then: then) }
    }

    private func handle(_ request: MoveRequest, _ transfer: SlotTransfer, reply: @escaping Reply) {
        if transfer.isSourceBehind(owner.slots, on: request) { return owner.process.stop(owner) }
        if transfer.isSourceUnsettled(owner.slots) { return reply(nil) }
        let asked: Set<Int> = transfer.askedAgain(owner.slots, on: request)
        let missing = asked.intersection(
            transfer.slots(.arriving, in: owner.cluster.storages[transfer.target - 1].slots))
        if !missing.isEmpty { world.count(.recopiedSlot) }
        owner.store(transfer.state(.left), of: missing) { advance(request, transfer, reply: reply) }
    }

    private func advance(_ request: MoveRequest, _ transfer: SlotTransfer, reply: @escaping Reply) {
        let leaving: Set<Int> = transfer.becomingLeaving(owner.slots)
        func proceed() {
            owner.store(transfer.state(.leaving), of: leaving) {
                owner.store(transfer.state(.gone), of: transfer.becomingGone(owner.slots, on: request)) {
                    let confirms: Bool = request.release.isEmpty
                    if confirms { owner.verify(then: freeze) } else { freeze() }
                }
            }
        }
        func freeze() {
            owner.freeze(transfer.becomingLeft(owner.slots, on: request), delay: request.delay, then: release)
        }
        func release(_ frozen: Set<Int>) {
            let left: Set<Int> = frozen.union(transfer.slots(.left, in: owner.slots))
            let isPublished: Bool = request.release.isEmpty && !world.fault(oneIn: 4)
            var response: MoveRequest.Response? = .init(left: left, published: isPublished ? request.arrived : [])
            if request.release.isEmpty { response?.lost = transfer.lost(owner.slots, on: request) }
            guard !left.isEmpty else { return reply(response) }
            var pending: Int = 2
            func join() {
                pending -= 1
                if pending == 0 { reply(response) }
            }
            func fail() {
                response = nil
                join()
            }
            if world.bug == .noBarrier { join() } else { owner.commit(during: .move, {}, failed: fail, then: join) }
            owner.store(transfer.state(.left), of: frozen, then: join)
        }
        guard !leaving.isEmpty else { return proceed() }
        func beginLog() {
            guard owner.storage.log == nil else { return }
            owner.storage.log = []
            owner.storage.logID += 1
        }
        owner.commit(during: .move, beginLog, failed: { reply(nil) }, then: proceed)
    }
}
