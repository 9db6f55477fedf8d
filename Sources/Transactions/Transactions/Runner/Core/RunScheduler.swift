/// Decides which due runs of one table a runner claims next. It does no I/O, and all times are in milliseconds since 1970.
///
/// Kinds take turns. Within a kind the highest priority goes first, and within a priority tenants take turns. It remembers
/// which lanes have due runs, and where they begin, so a claim reads only about as many rows as it takes.
///
/// Each claim is `plan`, `ClaimPlan.choose` and, after the commit, `claimed`. Only one may be under way.
struct RunScheduler: Sendable {
    struct Kind: Sendable {
        var limits: RunLimits
        var turn: Int = 0
        /// By priority.
        var rotations: [Int: LaneRotation] = [:]
        var running: Int = 0
        var runningByTenant: [String: Int] = [:]
        /// The number of runs that may be claimed beyond `maxLocal`, and then wait for their slots.
        var ahead: Int = 0
        var isPaused: Bool = false
        /// Whether the runs of other runners have used up its limit.
        var isBlocked: Bool = false
        /// The earliest time at which its rate allows a start.
        var notBefore: Int64 = .min
    }

    /// The largest number of runs in one claim, which bounds how long it keeps other writers waiting.
    static let maxClaimed: Int = 256
    /// The largest `Kind.ahead`.
    static let maxAhead: Int = 192

    /// The number of runs that execute concurrently.
    var capacity: Int
    var states: StateBudget
    private(set) var kinds: [String: Kind] = [:]
    private(set) var running: [String: RunLane] = [:]
    /// The place of the latest start in all rotations. It rises by two, so a new lane fits in before the one that was served
    /// last. A new tenant then need not wait for two runs of a busy one, and new tenants cannot starve that one either.
    private var turn: Int = 0
    /// The number of kinds, and of lanes in each, that a claim reads beyond those that it has slots for. It is twice the
    /// number of lanes that the last claim found closed. A survey opens those again, and they would hide all others.
    private var lookahead: Int = 0

    init(capacity: Int, maxStateBytes: Int = .max) {
        self.capacity = capacity
        states = StateBudget(limit: max(1, maxStateBytes))
    }

    var room: Int { capacity - running.count }

    mutating func register(_ name: String, limits: RunLimits) { kinds[name] = Kind(limits: limits) }

    // MARK: What is due

    /// Notes a run that this process has made due.
    mutating func announce(_ lane: RunLane, dueAt: Int64) {
        guard kinds[lane.name]?.isPaused == false else { return }
        let turn: Int = turn - 1
        kinds[lane.name]?.rotations[lane.priority, default: LaneRotation()]
            .announce(lane.tenant, dueAt: dueAt, turn: turn)
    }

    /// Begins a survey of the table, after which everything that was blocked is tried again.
    mutating func beginSurvey(pausedKinds: Set<String>, at now: Int64) {
        let isIdle: Bool = !hasBacklog(at: now) && !wantsSurvey
        for index in kinds.indices {
            kinds.values[index].isPaused = pausedKinds.contains(kinds.keys[index])
            kinds.values[index].unblock { $0.beginSurvey(isIdle: isIdle, at: now) }
        }
    }

    /// Returns which tenants of a kind and priority a survey should search for, or nil for none.
    func page(of name: String, priority: Int) -> LaneRotation.Page? {
        guard let kind = kinds[name], !kind.isPaused else { return nil }
        guard let rotation = kind.rotations[priority], let page = rotation.nextPage else { return .first }
        return rotation.wantsNextPage && !hasOpenLane(in: rotation, of: kind) ? page : nil
    }

    mutating func found(_ tenants: [String], of name: String, priority: Int, at now: Int64) {
        let turn: Int = turn - 1
        kinds[name]?.rotations[priority, default: LaneRotation()].add(page: tenants, turn: turn, at: now)
    }

    /// Forgets the priorities of each kind that a survey has found without due runs, unless one has been announced.
    mutating func endSurvey(priorities: [String: Set<Int>]) {
        for index in kinds.indices {
            let found: Set<Int> = priorities[kinds.keys[index]] ?? []
            let isPaused: Bool = kinds.values[index].isPaused
            kinds.values[index].rotations = kinds.values[index].rotations.filter { priority, rotation in
                !isPaused && (found.contains(priority) || rotation.lanes.values.contains { $0.announced != nil })
            }
        }
    }

    /// Whether a survey should read further tenants now.
    var wantsSurvey: Bool {
        kinds.values.contains { kind in
            kind.rotations.values.contains { $0.wantsNextPage && !hasOpenLane(in: $0, of: kind) }
        }
    }

    /// Whether any due run is known, even one that cannot start now.
    var hasDueRuns: Bool { kinds.values.contains { $0.rotations.values.contains(where: \.hasDueRuns) } }

    /// Whether a due run waits only for a slot or a claim, so that a new run must queue behind it.
    func hasBacklog(at now: Int64) -> Bool { kinds.values.contains { isOpen($0, at: now) } }

    /// Whether a new run with a large state has to wait.
    var defersLargeStates: Bool { !states.hasRoom || kinds.values.contains(where: \.hasLargeStates) }

    /// Returns the earliest time after `now` at which a rate lets a due run start.
    func nextStart(after now: Int64) -> Int64? {
        kinds.values.filter { $0.notBefore > now && !$0.rotations.isEmpty }.map(\.notBefore).min()
    }

    // MARK: Claiming ahead

    /// Lets a kind claim further ahead after each quick run, since its slots would otherwise stay empty during each claim.
    ///
    /// A waiting run would use up a limit that other runners share, so kinds with such limits never claim ahead.
    mutating func noteRun(of name: String, wasQuick: Bool) {
        guard let kind = kinds[name], !kind.limits.isShared, kind.limits.maxLocal < .max - Self.maxAhead else { return }
        kinds[name]?.ahead = wasQuick ? min(kind.ahead + 1, Self.maxAhead) : max(kind.ahead - 4, 0)
    }

    mutating func stopClaimingAhead(of name: String) { kinds[name]?.ahead = 0 }

    /// Returns the number of claimed runs of a kind for which `maxLocal` has no slots.
    func excess(of name: String) -> Int { kinds[name].map { max(0, $0.running - $0.limits.maxLocal) } ?? 0 }

    func claimsAhead(_ name: String) -> Bool { kinds[name]?.ahead ?? 0 > 0 }

    /// Returns the number of runs of a kind that may be claimed without a look at the claims of other runners.
    func ownRoom(for name: String) -> Int {
        guard let kind = kinds[name], !kind.limits.isShared, !kind.isPaused else { return 0 }
        return kind.localRoom
    }

    // MARK: Claims

    /// Returns the next claim, or nil if nothing can start.
    ///
    /// - Parameter limit: a further bound on the number of runs.
    mutating func plan(limit: Int = .max, at now: Int64) -> ClaimPlan? {
        let room: Int = min(room, limit, Self.maxClaimed)
        guard room > 0 else { return nil }
        let open: [String] = kinds.filter { isOpen($0.value, at: now) }
            .sorted { ($0.value.turn, $0.key) < ($1.value.turn, $1.key) }.prefix(room + lookahead).map(\.key)
        guard !open.isEmpty else { return nil }
        let share: Int = (room - 1) / open.count + 1
        return ClaimPlan(now: now, room: room, states: states, kinds: open.compactMap { plan($0, share: share) })
    }

    private mutating func plan(_ name: String, share: Int) -> ClaimPlan.Kind? {
        guard let kind = kinds[name] else { return nil }
        let quota: Int = min(share, kind.localRoom, kind.sharedRoom)
        var reads: [ClaimPlan.Read] = []
        for (priority, rotation) in kind.rotations.sorted(by: { $0.key > $1.key }) {
            let open: [(key: String, value: LaneRotation.Lane)] = rotation.lanes
                .filter { isOpen($0.value, tenant: $0.key, of: kind) }
                .sorted { ($0.value.turn, $0.key) < ($1.value.turn, $1.key) }
            for (tenant, var lane) in open.prefix(quota + lookahead) {
                lane.from = min(lane.from, lane.announced.take() ?? .max)
                kinds[name]?.rotations[priority]?.lanes[tenant] = lane
                let room: Int = kind.room(of: tenant)
                reads.append(
                    ClaimPlan.Read(
                        lane: RunLane(name: name, priority: priority, tenant: tenant), from: lane.from,
                        count: min(room, (quota - 1) / open.count + 1), tenantRoom: room))
            }
            // A lower priority must not get ahead of lanes that this claim does not read.
            if open.count > quota + lookahead || rotation.wantsNextPage { break }
        }
        return ClaimPlan.Kind(
            name: name, limits: kind.limits, localRoom: kind.localRoom, sharedRoom: kind.sharedRoom,
            defersLargeStates: kind.hasLargeStates, reads: reads)
    }

    /// Applies a committed claim. Its runs hold their slots until `finish`.
    mutating func claimed(_ choice: ClaimPlan.Choice, by plan: ClaimPlan, _ seen: ClaimPlan.Observation) {
        var taken: [RunLane: Int] = [:]
        for run in choice.runs + choice.deferred { taken[run.lane, default: 0] += 1 }
        for run in choice.runs {
            let turn: Int = turn + 2
            self.turn = turn
            kinds[run.lane.name]?.turn = turn
            kinds[run.lane.name]?.rotations[run.lane.priority]?.served(run.lane.tenant, turn: turn)
            start(run)
        }
        lookahead = 0
        for kind in plan.kinds {
            let last: Int64? = choice.lastStarts.first { $0.kind == kind.name }?.time
            kinds[kind.name]?.applyLimits(
                foreign: seen.foreignCount(ofKind: kind.name), isPaused: seen.pausedKinds.contains(kind.name),
                lastStart: last ?? seen.lastStarts[kind.name] ?? 0, at: plan.now)
            for read in kind.reads {
                let count: Int = taken[read.lane] ?? 0
                let isOpen: Bool = advance(read.lane, past: count, seen)
                if count == 0, !isOpen || kinds[kind.name]?.isBlocked == true { lookahead += 2 }
            }
        }
        for run in choice.deferred {
            announce(RunLane(name: run.lane.name, tenant: RunLane.largeStates), dueAt: .min)
        }
    }

    /// Moves the beginning of a lane past the runs that have left it, and returns whether it may have more to start.
    private mutating func advance(_ lane: RunLane, past count: Int, _ seen: ClaimPlan.Observation) -> Bool {
        guard var known = kinds[lane.name]?.rotations[lane.priority]?.lanes[lane.tenant] else { return false }
        let found: ClaimPlan.Found = seen.found[lane] ?? ClaimPlan.Found()
        let isEmpty: Bool = count == found.candidates.count && known.announced == nil
        // A lane of large states may have had a run passed over for a small one behind it.
        if count > 0, !found.hasHeldBack, lane.tenant != RunLane.largeStates {
            known.from = found.candidates[count - 1].dueAt
        }
        kinds[lane.name]?.rotations[lane.priority]?.lanes[lane.tenant] = isEmpty && !found.hasHeldBack ? nil : known
        // The room is not that of the plan, since runs may have ended during the claim.
        let foreign: Int = seen.foreignCount(ofTenant: lane)
        guard isEmpty || foreign > 0 && foreign >= kinds[lane.name]?.room(of: lane.tenant) ?? 0 else { return true }
        kinds[lane.name]?.rotations[lane.priority]?.block(lane.tenant)
        return false
    }

    /// Gives a slot to a run. Call it directly for a run that is claimed by the transaction that creates it.
    mutating func start(_ run: RunCandidate) {
        running[run.id] = run.lane
        states.set(run.bytes, for: run.id)
        kinds[run.lane.name]?.count(run.lane.tenant, by: 1)
    }

    /// Frees the slot of a run, if it has one.
    mutating func finish(_ id: String) {
        guard let lane = running.removeValue(forKey: id) else { return }
        states.remove(id)
        kinds[lane.name]?.count(lane.tenant, by: -1)
        guard kinds[lane.name]?.limits.countsOtherRunners == true else { return }
        kinds[lane.name]?.unblock { $0.unblock() }
    }

    private func isOpen(_ kind: Kind, at now: Int64) -> Bool {
        !kind.isBlocked && kind.notBefore <= now && kind.localRoom > 0 && kind.sharedRoom > 0
            && kind.rotations.values.contains { hasOpenLane(in: $0, of: kind) }
    }

    private func hasOpenLane(in rotation: LaneRotation, of kind: Kind) -> Bool {
        rotation.lanes.contains { isOpen($0.value, tenant: $0.key, of: kind) }
    }

    private func isOpen(_ lane: LaneRotation.Lane, tenant: String, of kind: Kind) -> Bool {
        !lane.isBlocked && kind.room(of: tenant) > 0 && (states.hasRoom || tenant != RunLane.largeStates)
    }
}

extension RunScheduler.Kind {
    fileprivate var localRoom: Int { limits.maxLocal - running + ahead }
    fileprivate var sharedRoom: Int { (limits.maxConcurrent ?? .max) - running }
    fileprivate var hasLargeStates: Bool { rotations[0]?.lanes[RunLane.largeStates] != nil }

    fileprivate func room(of tenant: String) -> Int {
        limits.maxConcurrentPerTenant.map { $0 - runningByTenant[tenant, default: 0] } ?? .max
    }

    fileprivate mutating func count(_ tenant: String, by change: Int) {
        running += change
        guard limits.maxConcurrentPerTenant != nil else { return }
        let count: Int = runningByTenant[tenant, default: 0] + change
        runningByTenant[tenant] = count == 0 ? nil : count
    }

    /// Notes what a claim has learned about the limits that all runners share.
    ///
    /// - Parameter foreign: the number of claims of other runners.
    fileprivate mutating func applyLimits(foreign: Int, isPaused: Bool, lastStart: Int64, at now: Int64) {
        self.isPaused = isPaused
        if isPaused { rotations = [:] }
        isBlocked = foreign > 0 && foreign >= sharedRoom
        guard let rate = limits.rate, rate.allowance(after: lastStart, at: now * 1_000) == 0 else { return }
        notBefore = (rate.nextStart(after: lastStart) + 999) / 1_000
    }

    fileprivate mutating func unblock(_ unblockRotation: (inout LaneRotation) -> Void) {
        isBlocked = false
        for index in rotations.indices { unblockRotation(&rotations.values[index]) }
    }
}
