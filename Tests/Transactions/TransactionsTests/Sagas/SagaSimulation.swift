import ApusPrimitives
import ApusResilience

@testable import ApusTransactions

/// One saga or TCC, two coordinators with the real `SagaMachine`, its participants and an operator, all from one seed.
///
/// Until `calm`, messages are lost, duplicated and delayed, commits stall, processes crash and clocks jump. Then the
/// saga must end.
final class SagaSimulation {
    enum Shape: CaseIterable { case saga, tcc, mixed }

    /// A bug planted around the machine: in the record that it reads, in its events, or in the handling of its actions.
    enum Bug: CaseIterable {
        case callBeforeCommit, commitWithoutToken, forgetLostResponses, confirmGivesUp, noCancelAfterRejection
        case undoAllAtOnce, forgetState, neverOverdue, missSignal
        case takeDuplicateCalls, takeEmptyUndo, takeLateCalls
        case marksNotSaved, marksNotCompensated, decisionNotSaved, slowSaveWithoutMarks, slowSaveOutOfOrder

        /// Whether it needs a saga that saves only at decisions.
        var needsSkipping: Bool {
            [.marksNotSaved, .marksNotCompensated, .decisionNotSaved, .slowSaveWithoutMarks, .slowSaveOutOfOrder]
                .contains(self)
        }
    }

    /// A coordinator's claim on the saga.
    final class Execution {
        var machine: SagaMachine
        let node: Int
        let token: Int
        let progress: SagaProgress
        var isOver = false

        init(_ machine: SagaMachine, node: Int, token: Int) {
            (self.machine, self.node, self.token) = (machine, node, token)
            progress = SagaProgress(fencingToken: Int64(token))
        }
    }

    struct Node {
        var skew: Int64 = 0
        var downUntil: Int64 = 0
        var execution: Execution?
    }

    static let (calm, limit, claimTTL): (Int64, Int64, Int64) = (20_000, 600_000, 3_000)

    let bug: Bug?
    /// All but `nothing` mean a fixed state.
    let skipping: SagaMachine.Skipping
    var random: SeededRandom
    var branches: [SimulatedBranch] = []
    var nodes = [Node(), Node()]
    /// The saga's row.
    var (disk, token, due, isClaimed) = (
        SagaRecord(id: "", name: "", steps: [], state: [], createdAt: 0), 0, Int64(0), false
    )
    var hasSignal = false
    var sent: Set<SagaOperation> = []
    var wrongs: [String] = []
    private(set) var now: Int64 = 0
    /// The number of possible crash points so far.
    private(set) var points = 0
    private(set) var interventions = 0
    private(set) var skippedSaves = 0
    private var plans: [String: SagaMachine.Plan] = [:]
    private var agenda: [(at: Int64, body: () -> Void)] = []
    private let crashPoint: Int?
    private let faultsInHundred: Int

    init(
        _ shape: Shape, skipping: SagaMachine.Skipping = .nothing, seed: UInt64, crashingAt crashPoint: Int? = nil,
        bug: Bug? = nil
    ) {
        self.skipping = skipping
        (self.crashPoint, self.bug, random) = (crashPoint, bug, SeededRandom(seed: seed))
        faultsInHundred = [0, 5, 15, 30][Int(seed % 4)]
        let saga = makeSaga(shape)
        plans = SagaDefinition(saga).plans
        disk = SagaRecord(id: "id", name: saga.name, steps: saga.records, state: Array("{}".utf8), createdAt: 0)
    }

    private func makeSaga(_ shape: Shape) -> Saga<[String: Int]> {
        let retry = RetryPolicy(maxAttempts: 4, baseDelay: .milliseconds(200), maxDelay: .seconds(2))
        let nothing: SagaStep<[String: Int]>.Body = { _, _ in }
        var stages: [[SagaStep<[String: Int]>]] = []
        for stage in 0..<(shape == .tcc ? 1 : Int.random(in: 1...3, using: &random)) {
            stages.append([])
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let name = "s\(branches.count)"
                let isTCC = shape == .tcc || shape == .mixed && chance(50)
                branches.append(
                    SimulatedBranch(
                        name: name, stage: stage, isTCC: isTCC, rejections: chance(12) ? (chance(50) ? 1 : .max) : 0,
                        cannotEnd: chance(10), counts: chance(50)))
                stages[stage].append(
                    isTCC
                        ? .tcc(
                            name, retry: retry, deadline: .seconds(15), endRetry: retry, try: nothing, confirm: nothing,
                            cancel: nothing)
                        : SagaStep(name, retry: retry, compensationRetry: retry, action: nothing, compensation: nothing)
                )
            }
        }
        guard shape != .tcc else { return .tcc("tcc", branches: stages[0]) }
        if chance(30) { stages[0].append(.sleep("timer", for: .seconds(2))) }
        if chance(40) {
            stages[stages.count - 1].append(.wait(for: SagaSignal<Int>("signal"), timeout: nil) { _, _ in })
        }
        return Saga("saga", stages: stages)
    }

    /// - Returns: the violated invariants.
    func run() -> [String] {
        for node in nodes.indices { after(0...200) { self.poll(node) } }
        after(0...300) { self.signal() }
        after(1_000...5_000) { self.operate() }
        while now < Self.limit, wrongs.isEmpty, let next = agenda.popLast() {
            now = next.at
            next.body()
        }
        agenda = []
        return wrongs.isEmpty ? audit() : wrongs
    }

    func chance(_ inHundred: Int) -> Bool { Int.random(in: 0..<100, using: &random) < inHundred }
    func isFault() -> Bool { now < Self.calm && chance(faultsInHundred) }
    func clock(_ node: Int) -> Int64 { now + (now < Self.calm ? nodes[node].skew : 0) }

    func after(_ delay: ClosedRange<Int64>, _ body: @escaping () -> Void) {
        let at = now + Int64.random(in: delay, using: &random)
        agenda.insert((at, body), at: agenda.firstIndex { $0.at <= at } ?? agenda.count)
    }

    /// Marks a possible crash point, and returns whether to crash here.
    func crashes() -> Bool {
        points += 1
        return points == crashPoint || isFault() && chance(10)
    }

    /// - Returns: whether the coordinator has crashed here.
    func dies(_ execution: Execution) -> Bool {
        guard crashes() else { return false }
        execution.isOver = true
        nodes[execution.node].downUntil = now + Int64.random(in: 0...5_000, using: &random)
        return true
    }

    private func poll(_ node: Int) {
        guard !disk.phase.isFinal else { return }
        after(200...900) { self.poll(node) }
        if isFault(), chance(30) { nodes[node].skew = Int64.random(in: -30_000...30_000, using: &random) }
        guard now >= nodes[node].downUntil else { return }
        if let execution = nodes[node].execution, !execution.isOver {
            if isClaimed, execution.token == token { due = clock(node) + Self.claimTTL }
            if isFault(), chance(10) { feed(execution, .stopRequested) }
        } else if due <= clock(node) {
            (token, due, isClaimed) = (token + 1, clock(node) + Self.claimTTL, true)
            let machine = SagaMachine(
                record: read(), plans: plans, overdueAfter: .seconds(bug == .neverOverdue ? 10_000 : 5),
                skipping: skipping)
            let execution = Execution(machine, node: node, token: token)
            nodes[node].execution = execution
            if !dies(execution) { feed(execution, .claimed(postponed: postponed(execution))) }
        }
    }

    /// The coordinator's save of skipped progress, which races with the execution's own.
    private func saveIfSlow(_ execution: Execution) {
        guard !execution.isOver, let unsaved = execution.progress.takeUnsaved(since: clock(execution.node)) else {
            return
        }
        let record = bug == .slowSaveWithoutMarks ? execution.machine.record : unsaved.record
        after(isFault() ? 1...4_000 : 1...20) { [self] in
            guard isClaimed, execution.token == token, !dies(execution) else { return }
            guard !unsaved.isOutdated() || bug == .slowSaveOutOfOrder else { return }
            func isDecided(_ record: SagaRecord) -> Bool {
                record.phase != .running || record.steps.contains { $0.role == .confirm && $0.attempts > 0 }
            }
            check(
                !isDecided(disk) || isDecided(record), "a slow save took back the decision to confirm or to compensate")
            disk = record
        }
    }

    private func read() -> SagaRecord {
        var record = disk
        if bug == .forgetState { record.state = Array("{}".utf8) }
        for index in record.steps.indices {
            if bug == .forgetLostResponses { record.steps[index].isUncertain = false }
            if bug == .confirmGivesUp, record.steps[index].role == .confirm { record.steps[index].role = nil }
            if bug == .undoAllAtOnce, record.phase == .compensating { record.steps[index].isParallel = true }
            if bug == .marksNotCompensated, record.steps[index].isMarked { record.steps[index].isUncertain = false }
        }
        return record
    }

    private func postponed(_ execution: Execution) -> [Int: Duration] {
        let machine = execution.machine
        let due = machine.dueSteps(at: clock(execution.node)).filter {
            machine.record.steps[$0].needsBudget && isFault()
        }
        return Dictionary(uniqueKeysWithValues: due.map { ($0, .seconds(1)) })
    }

    func feed(_ execution: Execution, _ event: SagaMachine.Event) {
        guard !execution.isOver else { return }
        let actions = execution.machine.step(event, at: clock(execution.node), using: &random)
        if execution.machine.hasUnsavedProgress {
            execution.progress.skippedSave(of: execution.machine, at: clock(execution.node))
            skippedSaves += 1
            if chance(50) { after(1...100) { self.saveIfSlow(execution) } }
        }
        for action in actions where !execution.isOver {
            switch action {
            case .save(let revision, let claim):
                execution.progress.beginSave()
                let record = bug == .marksNotSaved ? execution.machine.record : execution.machine.recordToSave
                let isConfirming = record.steps.contains { $0.role == .confirm && $0.phase == .running }
                if bug == .decisionNotSaved, claim == .kept, isConfirming {
                    feed(execution, .saved(revision: revision))
                    continue
                }
                after(isFault() ? 1...4_000 : 1...20) { self.commit(record, claim, revision, of: execution) }
                if bug == .callBeforeCommit, claim == .kept { feed(execution, .saved(revision: revision)) }
            case .run(let work):
                if !dies(execution) { attempt(work, of: execution) }
            case .wake(let time):
                let delay = max(0, time - clock(execution.node))
                after(delay...delay) { self.feed(execution, .woke(postponed: self.postponed(execution))) }
            case .alert(let index):
                check(execution.machine.record.steps[index].mustEndSince != nil, "an action was reported as overdue")
            case .leave:
                execution.isOver = true
            }
        }
    }

    private func commit(_ record: SagaRecord, _ claim: SagaMachine.Claim, _ revision: Int, of execution: Execution) {
        guard !execution.isOver, !dies(execution) else { return }
        guard isClaimed && execution.token == token || bug == .commitWithoutToken else {
            return feed(execution, .claimLost)
        }
        check(!disk.phase.isFinal, "the saga was written after its end")
        disk = record
        if case .released(let time) = claim {
            let isSignalled = hasSignal && record.phase == .running && record.steps.contains(where: \.awaitsSignal)
            (due, isClaimed) = (isSignalled && bug != .missSignal ? .min : time, false)
            check(record.phase.isFinal == (time == .max), "a saga that has not ended is never due")
        }
        if !dies(execution) { feed(execution, .saved(revision: revision)) }
    }

    private func signal() {
        hasSignal = true
        if !isClaimed, disk.phase == .running, disk.steps.contains(where: \.awaitsSignal) { due = .min }
    }

    /// The operator sees only what is overdue.
    private func operate() {
        guard !disk.phase.isFinal else { return }
        after(1_000...5_000) { self.operate() }
        guard disk.overdueAt != nil, let step = disk.steps.first(where: { $0.mustEnd && $0.overdueAt != nil }) else {
            return
        }
        let kind: SagaIntervention.Kind = chance(30) ? .retried : .resolved
        if kind == .resolved {
            _ = branch(of: step).take(step.operation(isCompensation: disk.phase == .compensating), bug: bug)
        }
        do {
            try disk.apply(.init(kind: kind, by: "operator", reason: "overdue", at: now), to: step.name)
        } catch {
            wrongs.append("\(error)")
        }
        (due, isClaimed, interventions) = (now, false, interventions + 1)
    }
}
