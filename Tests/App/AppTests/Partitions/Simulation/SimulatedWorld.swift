import ApusPrimitives

/// The virtual time, the network and the faults of a `PartitionSimulation`. Times are in milliseconds.
final class SimulatedWorld {
    typealias Step = () -> Void

    /// A mistake in the model, which the invariants must expose.
    enum Bug: CaseIterable {
        case noEpochCheck, epochReused, onlyControlFenced, slotsReadBeforeFence, noRebalancing
        case noFreeze, noBarrier, noFinalCatchUp, switchNotStored, cursorsKept, rowsDeletedEarly
        case cancelDoesNotWait, releaseWhileHalted, copiesKept, haltNotStored
        case noRepair, generationNotRaised, catalogNotRecovered, ownerNotBoundToServer, copyTrusted, losersRowsDeleted
        case comparedOnce
        case giftCountedTwice, reportNotStored, earlySoldOut, removedWithStock
        case receiptsNotReported, returnsNotAcknowledged, noVerification, markNotChecked
    }

    /// A situation that the search must reach.
    enum Situation: CaseIterable {
        case crash, pause, drain, crashInTakeover, pauseInTakeover, crashInMove, pauseInMove
        case lostMessage, lateMessage, duplicatedMessage, commitInDoubt, commitAfterTimeout
        case expiredLease, fencedCommit, failedTakeover, handover, writeDuringOutage, takeoverDuringMove
        case switchedSlot, movedReservation, finalChange, heldRequest, forwardedRequest, removedPartition
        case cancelBeforeSwitch, cancelAfterSwitch, interruptedCancel, ownerFencedByCancel, givenUpPartition
        case failoverAcrossResharding, supersededSlot, writeAtLoser, recopiedSlot, acceptedLoss, catalogGivenBack
        case loan, returnedLoan, loanForOrder, soldOut
        case failoverOfHome, failoverOfBorrower, ownerSurvivesFailover, forgottenLoan, forgottenReport
    }

    /// Any step can be interrupted, but those of takeovers and moves more often, because they are rare.
    enum Activity { case other, takeover, move }

    /// A process, or a task in it. Its steps wait while the process is paused, and are dropped once it has ended.
    final class Scope {
        let parent: Scope?
        var hasEnded: Bool = false
        var pausedUntil: Int = 0

        init(in parent: Scope? = nil) {
            self.parent = parent
        }

        var process: Scope { parent?.process ?? self }
        var isAlive: Bool { !hasEnded && parent?.isAlive != false }
    }

    static let faultsEnd: Int = 40_000

    let bug: Bug?
    private(set) var now: Int = 0
    private(set) var counts: [Situation: Int] = [:]
    private(set) var violation: String?
    private var random: SeededRandom
    /// Descending by time.
    private var events: [(time: Int, step: Step)] = []

    init(seed: UInt64, bug: Bug?) {
        self.bug = bug
        random = SeededRandom(seed: seed)
    }

    var hasFaults: Bool { now < Self.faultsEnd }

    func draw(_ low: Int, _ high: Int) -> Int { low + Int(random.next() >> 1) % (high - low + 1) }
    func pick<Value>(_ values: [Value]) -> Value? { values.isEmpty ? nil : values[draw(0, values.count - 1)] }
    func count(_ situation: Situation) { counts[situation, default: 0] += 1 }

    func fault(_ situation: Situation? = nil, oneIn odds: Int) -> Bool {
        guard hasFaults, draw(1, odds) == 1 else { return false }
        if let situation { count(situation) }
        return true
    }

    func check(_ holds: Bool, _ text: @autoclosure () -> String) {
        if !holds, violation == nil { violation = "at \(now) ms: \(text())" }
    }

    /// Runs the events of a period, or up to the first violation.
    func advance(by period: Int) {
        let end: Int = now + period
        while violation == nil, now < end, let event = events.popLast() {
            now = event.time
            event.step()
        }
    }

    /// Drops the remaining events, which refer to this object.
    func end() { events = [] }

    func after(_ delay: Int, _ step: @escaping Step) {
        var index: Int = 0
        var end: Int = events.count
        while index < end {
            let middle: Int = (index + end) / 2
            if events[middle].time > now + delay { index = middle + 1 } else { end = middle }
        }
        events.insert((now + delay, step), at: index)
    }

    /// Continues a task. Its process may crash or pause just before.
    func after(_ delay: Int, in scope: Scope, during activity: Activity = .other, _ step: @escaping Step) {
        after(delay) { [self] in
            guard scope.isAlive else { return }
            let process: Scope = scope.process
            if process.pausedUntil > now { return after(process.pausedUntil - now + draw(0, 20), in: scope, step) }
            guard fault(oneIn: activity == .other ? 2_000 : activity == .move ? 80 : 25) else { return step() }
            if draw(0, 1) == 0 {
                count(activity == .other ? .crash : activity == .move ? .crashInMove : .crashInTakeover)
                process.hasEnded = true
            } else {
                count(activity == .other ? .pause : activity == .move ? .pauseInMove : .pauseInTakeover)
                process.pausedUntil = now + draw(100, 9_000)
                after(0, in: scope, step)
            }
        }
    }

    /// Runs `body` again whenever it has called its argument and the interval has passed.
    func repeating(every interval: Int, in scope: Scope, _ body: @escaping (@escaping Step) -> Void) {
        body { self.after(interval, in: scope) { self.repeating(every: interval, in: scope, body) } }
    }

    /// Reads from a server. The value may be out of date when the task continues.
    func read<Value>(
        in scope: Scope, during activity: Activity = .other, _ value: @autoclosure () -> Value,
        then: @escaping (Value) -> Void
    ) {
        let found: Value = value()
        after(draw(1, 8), in: scope, during: activity) { then(found) }
    }

    /// Calls another process. `then` runs once, with nil after an error or a timeout.
    func call<Value>(
        from caller: Scope?, to callee: SimulatedOwner?,
        _ handler: @escaping (SimulatedOwner, @escaping (Value?) -> Void) -> Void, then: @escaping (Value?) -> Void
    ) {
        var isOpen: Bool = true
        func finish(_ value: Value?) {
            guard exchange(&isOpen, with: false) else { return }
            if let caller { after(0, in: caller) { then(value) } } else { then(value) }
        }
        after(callee == nil ? 300 : 1_000) { finish(nil) }
        guard let callee else { return }
        transmit { delay in
            after(delay, in: callee.scope) {
                handler(callee) { value in self.transmit { self.after($0) { finish(value) } } }
            }
        }
    }

    private func transmit(_ deliver: (_ delay: Int) -> Void) {
        if fault(.lostMessage, oneIn: 80) { return }
        deliver(fault(.lateMessage, oneIn: 80) ? draw(100, 6_000) : draw(1, 4))
        if fault(.duplicatedMessage, oneIn: 20) { deliver(draw(1, 1 << draw(3, 14))) }
    }
}
