import ApusResilience

@testable import ApusTransactions

/// A participant behind a barrier, and the record of its effects.
final class SimulatedBranch {
    let name: String
    let stage: Int
    let isTCC: Bool
    /// Whether its compensation, confirm and cancel fail until an operator does them by hand.
    let cannotEnd: Bool
    /// Its step adds one to a property of the state that others change too.
    let counts: Bool
    /// Whether it rejects every action or try, not only the first.
    let alwaysRejects: Bool
    private var rejections: Int
    private var last: SagaOperation?
    private(set) var done = 0
    private(set) var undone = 0
    private(set) var confirmed = 0

    init(name: String, stage: Int, isTCC: Bool, rejections: Int, cannotEnd: Bool, counts: Bool) {
        (self.name, self.stage, self.isTCC) = (name, stage, isTCC)
        (self.rejections, self.cannotEnd, self.counts) = (rejections, cannotEnd, counts)
        alwaysRejects = rejections == .max
    }

    /// Handles a call in one transaction.
    ///
    /// - Returns: false for a rejection, which leaves no trace.
    func take(_ operation: SagaOperation, bug: SagaSimulation.Bug?) -> Bool {
        let isOpen = last == .action || last == .try
        switch operation {
        case .action, .try:
            if last == .confirm || isOpen && bug != .takeDuplicateCalls { return true }
            if last != nil, !isOpen, bug != .takeLateCalls { return false }
            rejections -= 1
            guard rejections < 0 else { return false }
            done += 1
        case .compensation, .cancel:
            if isOpen || last == .confirm || last == nil && bug == .takeEmptyUndo { undone += 1 }
        case .confirm:
            if last != .confirm { confirmed += 1 }
        }
        last = operation
        return true
    }
}

extension SagaSimulation {
    func branch(of step: SagaStepRecord) -> SimulatedBranch {
        branches.first { step.name.hasPrefix($0.name) } ?? branches[0]
    }

    func check(_ holds: Bool, _ wrong: @autoclosure () -> String) {
        if !holds { wrongs.append(wrong()) }
    }

    func attempt(_ work: SagaMachine.Work, of execution: Execution) {
        let step = execution.machine.record.steps[work.index]
        func finish(_ outcome: SagaMachine.Outcome) { feed(execution, .finished(ticket: work.ticket, outcome)) }
        if step.role == .timer || step.role == .signal {
            let left =
                step.role == .timer ? (step.startedAt ?? 0) + 2_000 - clock(execution.node) : hasSignal ? 0 : 1 << 30
            return after(1...100) {
                finish(left > 0 ? .waits(reason: "waits", pause: .milliseconds(left)) : .succeeded(state: work.state))
            }
        }
        let branch = branch(of: step)
        let isConfirm = step.name.hasSuffix("/confirm")
        let operation = isConfirm ? .confirm : step.operation(isCompensation: work.isCompensation)
        checkCall(operation, of: branch, at: work.index, by: execution)
        after(1_000...1_000) { finish(.failed(message: "timeout", decision: .retry)) }
        transmit {
            let isFirst = operation == .action || operation == .try
            // The participant crashes before its commit, or after it.
            guard isFirst || !branch.cannotEnd, !self.crashes() else { return }
            let isTaken = branch.take(operation, bug: self.bug)
            guard !self.crashes() else { return }
            self.transmit {
                let isFinal =
                    self.bug == .noCancelAfterRejection ? true : branch.isTCC || branch.alwaysRejects ? nil : false
                guard isTaken else { return finish(.aborted(reason: "no", isFinal: isFinal)) }
                finish(.succeeded(state: isFirst ? self.changed(work.state, by: branch) : work.state))
            }
        }
    }

    /// Delivers a message, which may be lost, duplicated or delayed, and so reordered.
    private func transmit(_ deliver: @escaping () -> Void) {
        guard !isFault() else { return }
        for _ in 0..<(isFault() ? 2 : 1) { after(isFault() ? 1...8_000 : 1...50, deliver) }
    }

    private func changed(_ json: [UInt8], by branch: SimulatedBranch) -> [UInt8] {
        guard skipping == .nothing else { return json }
        var state: [String: Int] = (try? SagaState.decode(json)) ?? [:]
        state[branch.name] = 1
        if branch.counts { state["count", default: 0] += 1 }
        return (try? SagaState.encode(state)) ?? []
    }

    private func checkCall(
        _ operation: SagaOperation, of branch: SimulatedBranch, at index: Int, by execution: Execution
    ) {
        sent.insert(operation)
        check(
            !sent.contains(.confirm) || sent.isDisjoint(with: [.cancel, .compensation]),
            "one step was confirmed, and one undone")
        // These two bugs must be found by their consequences, so this check is skipped for them.
        if isClaimed, execution.token == token, bug != .marksNotSaved, bug != .decisionNotSaved {
            let (step, isUndo) = (disk.steps[index], operation == .cancel || operation == .compensation)
            let isMarked = skipping == .steps && step.isMarked && (operation == .action || operation == .try)
            check(
                isMarked || step.phase == (isUndo ? .compensating : .running) && step.retryAt == nil,
                "the \(operation) of \(branch.name) began before it was on disk")
        }
        switch operation {
        case .action, .try:
            check(branches.allSatisfy { $0.stage >= branch.stage || $0.done > 0 }, "\(branch.name) began too early")
        case .confirm:
            check(branches.allSatisfy { $0.done > 0 }, "\(branch.name) was confirmed too early")
        case .compensation:
            check(
                branches.allSatisfy { $0.stage <= branch.stage || $0.done == $0.undone },
                "\(branch.name) was compensated before a later step")
        case .cancel: break
        }
    }

    /// Returns the violated invariants. Call it after the last late message has arrived.
    func audit() -> [String] {
        guard disk.phase.isFinal else { return ["it never ended: \(disk.steps)"] }
        let state: [String: Int] = (try? SagaState.decode(disk.state)) ?? [:]
        let hasChanges = disk.phase == .succeeded && skipping == .nothing
        for branch in branches {
            let books = [branch.done, branch.undone, branch.confirmed]
            let right = disk.phase == .succeeded ? [[1, 0, branch.isTCC ? 1 : 0]] : [[0, 0, 0], [1, 1, 0]]
            check(right.contains(books), "\(disk.phase), but \(branch.name) was done, undone, confirmed \(books) times")
            check(!hasChanges || state[branch.name] == 1, "the change of \(branch.name) is lost")
        }
        check(!hasChanges || state["count"] ?? 0 == branches.count(where: \.counts), "a count is lost")
        return wrongs
    }
}
