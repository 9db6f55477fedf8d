@testable import ApusTransactions

/// A table of runs in memory, which gives a scheduler the responses that `RunStore` would.
struct ModelTable {
    struct Run {
        let id: String
        var lane: RunLane
        let dueAt: Int64
        let duration: Int64
        var bytes: Int = 0
        /// Whether it has joined its lane behind runs that were due later, and may have started.
        var isLate: Bool = false
        /// The runner whose queries leave it out.
        var skippedBy: Int?
        /// Whether the gate rejects it.
        var isHeld: Bool = false
        /// When it became claimable.
        var readySince = SchedulerChecker.Moment()
    }

    /// The ready runs, oldest first. No lane is empty.
    private(set) var lanes: [RunLane: [Run]] = [:]
    var claims: [String: (run: Run, runner: Int)] = [:]
    var pausedKinds: Set<String> = []
    var lastStarts: [String: Int64] = [:]

    mutating func insert(_ run: Run) {
        let index = lanes[run.lane]?.lastIndex { $0.dueAt <= run.dueAt }.map { $0 + 1 } ?? 0
        lanes[run.lane, default: []].insert(run, at: index)
    }

    mutating func remove(_ id: String, from lane: RunLane) -> Run? {
        guard let index = lanes[lane]?.firstIndex(where: { $0.id == id }) else { return nil }
        defer { if lanes[lane]?.isEmpty == true { lanes[lane] = nil } }
        return lanes[lane]?.remove(at: index)
    }

    mutating func admit(_ id: String, in lane: RunLane, at moment: SchedulerChecker.Moment) {
        guard let index = lanes[lane]?.firstIndex(where: { $0.id == id }) else { return }
        lanes[lane]?[index].isHeld = false
        lanes[lane]?[index].readySince = moment
    }

    /// Returns the lanes that it has named to the scheduler.
    func survey(for scheduler: inout RunScheduler, at now: Int64) -> [RunLane] {
        scheduler.beginSurvey(pausedKinds: pausedKinds, at: now)
        var priorities: [String: Set<Int>] = [:]
        var named: [RunLane] = []
        let levels = Dictionary(grouping: lanes.keys) { RunLane(name: $0.name, priority: $0.priority) }
        for (level, members) in levels {
            priorities[level.name, default: []].insert(level.priority)
            guard let page = scheduler.page(of: level.name, priority: level.priority) else { continue }
            var tenants = members.map(\.tenant)
            if case .below(let last) = page { tenants.removeAll { $0 >= last } }
            tenants = Array(tenants.sorted(by: >).prefix(LaneRotation.maxLanes))
            scheduler.found(tenants, of: level.name, priority: level.priority, at: now)
            named += tenants.map { RunLane(name: level.name, priority: level.priority, tenant: $0) }
        }
        scheduler.endSurvey(priorities: priorities)
        return named
    }

    func observe(_ plan: ClaimPlan, for runner: Int) -> ClaimPlan.Observation {
        var seen = ClaimPlan.Observation(pausedKinds: pausedKinds, lastStarts: lastStarts)
        let limited = plan.kinds.filter(\.limits.countsOtherRunners).map(\.name)
        for (run, holder) in claims.values where holder != runner && limited.contains(run.lane.name) {
            seen.foreignClaims[run.lane.name, default: [:]][run.lane.tenant, default: 0] += 1
        }
        for read in plan.reads {
            var found = ClaimPlan.Found()
            for run in lanes[read.lane] ?? [] where run.dueAt >= read.from && run.skippedBy != runner {
                if run.isHeld {
                    found.hasHeldBack = true
                } else {
                    found.candidates.append(
                        RunCandidate(id: run.id, lane: run.lane, dueAt: run.dueAt, bytes: run.bytes))
                }
                if found.candidates.count > read.count { break }
            }
            seen.found[read.lane] = found
        }
        return seen
    }
}
