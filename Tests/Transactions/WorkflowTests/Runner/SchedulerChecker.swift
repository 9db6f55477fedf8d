import ApusPrimitives

@testable import ApusTransactions

/// Checks the promises of the scheduler from what the runners do to the table. It never reads a scheduler.
///
/// The limits hold absolutely. Order, fairness and promptness are promised for the runs that a runner **owes**: it could
/// start them now, and has been told so by an announcement or a survey.
struct SchedulerChecker {
    struct Moment {
        /// Orders everything that happens within one millisecond.
        var step: Int = 0
        var time: Int64 = 0
    }

    private struct Runner {
        var announced: [String: Int] = [:]
        var surveyed: Int = 0
        var named: [RunLane: Moment] = [:]
        /// The step at which something that the runner cannot see last stopped limiting a kind or a tenant.
        var freedKinds: [String: Int] = [:]
        var freedTenants: [RunLane: Int] = [:]
        var running: [String: Int] = [:]
        var largeBytes: Int = 0
        /// The number of claims that have served others since a kind or a lane was owed.
        var kindsPassed: [String: Int] = [:]
        var lanesPassed: [RunLane: Int] = [:]
        var fruitlessTransactions: Int = 0
        /// The number of lanes in which its last claim took nothing.
        var fruitlessReads: Int = 0
    }

    private static let maxFruitlessTransactions: Int = 60

    private(set) var now = Moment()
    private(set) var violation: String?
    private(set) var starts: [String] = []
    private let limits: [String: RunLimits]
    private let capacities: [Int]
    private let tenantCounts: [String: Int]
    private var runners: [Runner]
    private var running: [String: Int] = [:]
    private var runningByTenant: [RunLane: Int] = [:]
    private var startTimes: [String: [Int64]] = [:]

    init(_ scenario: SchedulerScenario) {
        limits = Dictionary(uniqueKeysWithValues: scenario.kinds.map { ($0.name, $0.limits) })
        capacities = scenario.capacities
        tenantCounts = Dictionary(grouping: scenario.arrivals.map(\.run.lane), by: \.name)
            .mapValues { Set($0.map(\.tenant)).count }
        runners = capacities.map { _ in Runner() }
    }

    // MARK: What the runners can know

    mutating func advance(to time: Int64) { now = Moment(step: now.step + 1, time: time) }

    mutating func announced(_ id: String, to runner: Int) {
        runners[runner].announced[id] = now.step
        runners[runner].fruitlessTransactions = 0
    }

    mutating func surveyed(_ lanes: [RunLane], by runner: Int) {
        advance(to: now.time)
        runners[runner].surveyed = now.step
        for lane in lanes { runners[runner].named[lane] = now }
    }

    mutating func changedPause(of kind: String) {
        for runner in runners.indices { runners[runner].freedKinds[kind] = now.step }
    }

    mutating func finished(_ run: ModelTable.Run, at runner: Int) {
        for other in runners.indices where other != runner {
            if isKindFull(run.lane) { runners[other].freedKinds[run.lane.name] = now.step }
            if isTenantFull(run.lane) { runners[other].freedTenants[tenant(of: run.lane)] = now.step }
        }
        count(run.lane, bytes: run.bytes, at: runner, by: -1)
    }

    // MARK: The promises

    /// Checks a start, before the run leaves its lane.
    mutating func starts(_ run: RunCandidate, at runner: Int, on table: ModelTable) {
        let lane = run.lane
        let ready = table.lanes[lane] ?? []
        require(ready.contains { $0.id == run.id && !$0.isHeld }, "\(run.id) starts although it is not ready")
        require(!table.pausedKinds.contains(lane.name), "\(lane.name) starts while it is paused")
        require(hasRoom(at: runner), "runner \(runner) exceeds its capacity")
        require(!isKindFull(lane), "\(lane.name) exceeds maxConcurrent")
        require(!isTenantFull(lane), "\(lane) exceeds maxConcurrentPerTenant")
        require(!isLocallyFull(lane, at: runner), "\(lane.name) exceeds maxLocal")
        require(hasMemory(for: run.bytes, at: runner), "runner \(runner) exceeds its memory for states")
        if let rate = limits[lane.name]?.rate {
            let earlier = startTimes[lane.name, default: []].dropLast(rate.count - 1).last
            require(earlier.map { now.time - $0 >= rate.period.milliseconds } ?? true, "\(lane.name) exceeds its rate")
        }
        let older = ready.prefix { $0.dueAt < run.dueAt }.first { owes($0, at: runner) }
        require(older == nil, "\(run.id) starts before the older \(older?.id ?? "") of \(lane)")
        for (other, runs) in table.lanes where other.priority > lane.priority && other.name == lane.name {
            require(!owes(other, runs, at: runner, on: table), "\(lane) starts before the higher priority of \(other)")
        }
        starts.append(run.id)
        startTimes[lane.name, default: []].append(now.time)
        count(lane, bytes: run.bytes, at: runner, by: 1)
    }

    /// Checks that no kind or tenant waits for more than a few turns of the others, whatever their backlogs.
    mutating func passedOver(by choice: ClaimPlan.Choice, at runner: Int, on table: ModelTable) {
        guard !choice.runs.isEmpty else { return }
        let served = Set((choice.runs + choice.deferred).map(\.lane))
        var kinds: [String: Int] = [:]
        var lanes: [RunLane: Int] = [:]
        for (lane, runs) in table.lanes where !served.contains(lane) && !isTenantFull(lane) {
            // The tenants of a page that has not been read are waiting too.
            guard runs.contains(where: { !$0.isLate && runners[runner].surveyed > startableSince($0, at: runner) })
            else {
                continue
            }
            let hadTurn = served.contains { $0.name == lane.name && $0.priority == lane.priority }
            let passes = runners[runner].lanesPassed[lane, default: 0] + (hadTurn ? 1 : 0)
            lanes[lane] = passes
            require(passes <= 2 * tenantCounts[lane.name, default: 0] + 2, "\(lane) is passed over \(passes) times")
            guard !served.contains(where: { $0.name == lane.name }), owes(lane, runs, at: runner, on: table) else {
                continue
            }
            kinds[lane.name] = runners[runner].kindsPassed[lane.name, default: 0] + 1
        }
        for (kind, passes) in kinds {
            // A kind may spend its turns on lanes that are held back. Each such claim reads twice as many as the last.
            let bound = limits.count + 8 + tenantCounts[kind, default: 0] / 16
            require(passes <= bound, "\(kind) is passed over \(passes) times")
        }
        runners[runner].kindsPassed = kinds
        runners[runner].lanesPassed = lanes
    }

    /// Checks that a runner with a free slot goes to sleep only if it owes nothing.
    mutating func sleeps(_ runner: Int, on table: ModelTable) {
        runners[runner].fruitlessTransactions = 0
        guard hasRoom(at: runner) else { return }
        for (lane, runs) in table.lanes {
            require(!owes(lane, runs, at: runner, on: table), "runner \(runner) sleeps while \(lane) waits")
        }
    }

    mutating func transacted(_ runner: Int) {
        runners[runner].fruitlessTransactions += 1
        require(
            runners[runner].fruitlessTransactions <= Self.maxFruitlessTransactions, "runner \(runner) is in a busy loop"
        )
    }

    /// Checks that the rows of a claim are bounded by its room and by the fruitless reads before it, and not by the backlog.
    mutating func read(
        _ plan: ClaimPlan, _ seen: ClaimPlan.Observation, taking choice: ClaimPlan.Choice, at runner: Int
    ) {
        let rows = seen.found.values.reduce(0) { $0 + max(1, $1.candidates.count) }
        let priorities = Set(plan.reads.map(\.lane.priority)).count
        let share = 3 * (plan.room + limits.count) + 4 * runners[runner].fruitlessReads * limits.count
        require(rows <= priorities * share, "a claim for \(plan.room) slots reads \(rows) rows")
        runners[runner].fruitlessReads = plan.reads.count - Set(choice.runs.map(\.lane)).count
    }

    // MARK: What a runner owes

    private func owes(_ lane: RunLane, _ runs: [ModelTable.Run], at runner: Int, on table: ModelTable) -> Bool {
        isOpen(lane, at: runner, on: table) && runs.contains { owes($0, at: runner) }
    }

    private func owes(_ run: ModelTable.Run, at runner: Int) -> Bool {
        guard runners[runner].surveyed > freed(run.lane, at: runner) else { return false }
        let since = startableSince(run, at: runner)
        if runners[runner].announced[run.id] ?? 0 > since { return true }
        guard let named = runners[runner].named[run.lane], named.step > since else { return false }
        return !run.isLate || named.time >= run.readySince.time + LaneRotation.resetMilliseconds
    }

    /// Returns the step since which nothing but the present limits keep a run from starting; `Int.max` if it cannot.
    private func startableSince(_ run: ModelTable.Run, at runner: Int) -> Int {
        guard !run.isHeld, run.skippedBy != runner, hasMemory(for: run.bytes, at: runner) else { return .max }
        return max(freed(run.lane, at: runner), run.readySince.step)
    }

    private func freed(_ lane: RunLane, at runner: Int) -> Int {
        max(runners[runner].freedKinds[lane.name] ?? 0, runners[runner].freedTenants[tenant(of: lane)] ?? 0)
    }

    /// Returns whether the limits allow a start. A rate does so certainly after two of its intervals and a burst.
    private func isOpen(_ lane: RunLane, at runner: Int, on table: ModelTable) -> Bool {
        if let rate = limits[lane.name]?.rate, let last = startTimes[lane.name]?.last,
            now.time - last <= 2 * rate.period.milliseconds / Int64(rate.count) + 50
        {
            return false
        }
        return !table.pausedKinds.contains(lane.name) && !isKindFull(lane) && !isTenantFull(lane)
            && !isLocallyFull(lane, at: runner)
    }

    private func hasRoom(at runner: Int) -> Bool { runners[runner].running.values.reduce(0, +) < capacities[runner] }

    private func hasMemory(for bytes: Int, at runner: Int) -> Bool {
        !StateBudget.isLarge(bytes) || runners[runner].largeBytes < SchedulerScenario.maxStateBytes
    }

    private func isLocallyFull(_ lane: RunLane, at runner: Int) -> Bool {
        runners[runner].running[lane.name] ?? 0 >= limits[lane.name]?.maxLocal ?? .max
    }

    private func isKindFull(_ lane: RunLane) -> Bool {
        running[lane.name] ?? 0 >= limits[lane.name]?.maxConcurrent ?? .max
    }

    private func isTenantFull(_ lane: RunLane) -> Bool {
        guard let limit = limits[lane.name]?.maxConcurrentPerTenant else { return false }
        return runningByTenant[tenant(of: lane)] ?? 0 >= limit
    }

    private func tenant(of lane: RunLane) -> RunLane { RunLane(name: lane.name, tenant: lane.tenant) }

    private mutating func count(_ lane: RunLane, bytes: Int, at runner: Int, by change: Int) {
        running[lane.name, default: 0] += change
        runningByTenant[tenant(of: lane), default: 0] += change
        runners[runner].running[lane.name, default: 0] += change
        runners[runner].largeBytes += StateBudget.isLarge(bytes) ? change * bytes : 0
        runners[runner].fruitlessTransactions = 0
    }

    private mutating func require(_ condition: Bool, _ message: @autoclosure () -> String) {
        if !condition, violation == nil { violation = "at \(now.time) ms, \(message())" }
    }
}
