import ApusPrimitives

@testable import ApusTransactions

/// Runs several `RunScheduler`s on a `ModelTable` in virtual time, each driven as the loop of `RunQueue` drives it.
///
/// `Tests/Simulation/scripts/mutants-runner` compiles it together with the core alone, so it must use nothing else.
struct SchedulerSimulation {
    private struct Runner {
        var scheduler: RunScheduler
        var needsSurvey = true
        var polledAt: Int64 = 0
        var isInTransaction = false
        /// When its loop wakes without a notification.
        var alarm: Int64 = 0
    }

    private struct Claim {
        let plan: ClaimPlan
        let seen: ClaimPlan.Observation
        let choice: ClaimPlan.Choice
    }

    private enum Event {
        case commit(SchedulerScenario.Arrival)
        case announce(ModelTable.Run, runner: Int)
        case admit(ModelTable.Run)
        case pause(String, Bool)
        case alarm(runner: Int)
        /// The response to a transaction arrives.
        case response(Claim?, runner: Int)
        case finish(String)
    }

    private static let pollInterval: Int64 = 1_000
    /// No scenario has this much work.
    private static let end: Int64 = 400_000

    private(set) var checker: SchedulerChecker
    private let scenario: SchedulerScenario
    private var table = ModelTable()
    private var runners: [Runner] = []
    /// The latest first.
    private var events: [(time: Int64, event: Event)] = []
    private var random: SeededRandom
    private var now: Int64 { checker.now.time }

    init(seed: UInt64) {
        scenario = SchedulerScenario(seed: seed)
        checker = SchedulerChecker(scenario)
        random = SeededRandom(seed: ~seed)
        for capacity in scenario.capacities {
            var scheduler = RunScheduler(capacity: capacity, maxStateBytes: SchedulerScenario.maxStateBytes)
            for (name, limits) in scenario.kinds { scheduler.register(name, limits: limits) }
            schedule(.alarm(runner: runners.count), at: 0)
            runners.append(Runner(scheduler: scheduler))
        }
        // The store's default is 0 too, which is long ago only by a real clock.
        for (name, _) in scenario.kinds { table.lastStarts[name] = -1 << 40 }
        for arrival in scenario.arrivals { schedule(.commit(arrival), at: arrival.time) }
        for (kind, span) in scenario.pauses {
            schedule(.pause(kind, true), at: span.lowerBound)
            schedule(.pause(kind, false), at: span.upperBound)
        }
    }

    /// Returns the first promise that is broken, or nil once all runs have ended.
    mutating func run() -> String? {
        while checker.violation == nil, checker.starts.count < scenario.arrivals.count || !table.claims.isEmpty {
            guard let (time, event) = events.popLast(), time < Self.end else {
                return "\(scenario.arrivals.count - checker.starts.count) runs never start"
            }
            checker.advance(to: time)
            handle(event)
        }
        return checker.violation
    }

    private mutating func handle(_ event: Event) {
        switch event {
        case .commit(let arrival):
            var run = arrival.run
            run.isHeld = arrival.heldUntil != nil
            run.readySince = checker.now
            table.insert(run)
            if let time = arrival.heldUntil { schedule(.admit(run), at: max(time, now)) }
            if let (runner, delay) = arrival.announcement { schedule(.announce(run, runner: runner), at: now + delay) }
        case .announce(let run, let runner):
            runners[runner].scheduler.announce(run.lane, dueAt: run.dueAt)
            // Another runner may have moved the run to the lane of large states meanwhile.
            if table.lanes[run.lane]?.contains(where: { $0.id == run.id }) == true {
                checker.announced(run.id, to: runner)
            }
            loop(runner)
        case .admit(let run):
            table.admit(run.id, in: run.lane, at: checker.now)
        case .pause(let kind, let isPaused):
            if isPaused { table.pausedKinds.insert(kind) } else { table.pausedKinds.remove(kind) }
            checker.changedPause(of: kind)
        case .alarm(let runner):
            if runners[runner].alarm == now { loop(runner) }
        case .response(let claim, let runner):
            runners[runner].isInTransaction = false
            if let claim { apply(claim, at: runner) }
            loop(runner)
        case .finish(let id):
            guard let (run, runner) = table.claims.removeValue(forKey: id) else { return }
            checker.finished(run, at: runner)
            runners[runner].scheduler.finish(id)
            if runners[runner].needsSurvey || runners[runner].scheduler.hasDueRuns {
                loop(runner)
            } else if !runners[runner].isInTransaction {
                checker.sleeps(runner, on: table)
            }
        }
    }

    private mutating func loop(_ runner: Int) {
        guard !runners[runner].isInTransaction else { return }
        let state = runners[runner]
        let hasRoom = state.scheduler.room > 0
        let nextPoll = state.polledAt + Self.pollInterval / (state.scheduler.hasDueRuns ? 4 : 1)
        let surveys = hasRoom && (state.needsSurvey || state.scheduler.wantsSurvey) || now >= nextPoll
        if surveys || hasRoom && state.scheduler.hasBacklog(at: now) {
            return transact(at: runner, surveys: surveys || scenario.alwaysSurveys)
        }
        checker.sleeps(runner, on: table)
        let alarm = min(nextPoll, state.scheduler.nextStart(after: now) ?? .max)
        if alarm != state.alarm { schedule(.alarm(runner: runner), at: alarm) }
        runners[runner].alarm = alarm
    }

    /// Runs a transaction in one instant, since they are serializable. Its response takes time.
    private mutating func transact(at runner: Int, surveys: Bool) {
        runners[runner].isInTransaction = true
        if surveys {
            runners[runner].needsSurvey = false
            runners[runner].polledAt = now
        }
        let fate = Int.random(in: 0..<20, using: &random)
        if fate == 0 { _ = body(at: runner, surveys: surveys) }
        var claim = body(at: runner, surveys: surveys)
        if fate == 1 {
            runners[runner].needsSurvey = true
            claim = nil
        }
        checker.transacted(runner)
        if let claim { commit(claim, at: runner) }
        schedule(.response(claim, runner: runner), at: now + Int64.random(in: 1...6, using: &random))
    }

    private mutating func body(at runner: Int, surveys: Bool) -> Claim? {
        if surveys { checker.surveyed(table.survey(for: &runners[runner].scheduler, at: now), by: runner) }
        guard let plan = runners[runner].scheduler.plan(at: now) else { return nil }
        let seen = table.observe(plan, for: runner)
        return Claim(plan: plan, seen: seen, choice: plan.choose(from: seen))
    }

    private mutating func commit(_ claim: Claim, at runner: Int) {
        checker.read(claim.plan, claim.seen, taking: claim.choice, at: runner)
        for candidate in claim.choice.deferred {
            guard var run = table.remove(candidate.id, from: candidate.lane) else { continue }
            run.lane.tenant = RunLane.largeStates
            run.isLate = true
            run.readySince = checker.now
            table.insert(run)
        }
        for candidate in claim.choice.runs {
            checker.starts(candidate, at: runner, on: table)
            guard let run = table.remove(candidate.id, from: candidate.lane) else { continue }
            table.claims[run.id] = (run, runner)
        }
        for (kind, time) in claim.choice.lastStarts { table.lastStarts[kind] = time }
        checker.passedOver(by: claim.choice, at: runner, on: table)
    }

    private mutating func apply(_ claim: Claim, at runner: Int) {
        runners[runner].scheduler.claimed(claim.choice, by: claim.plan, claim.seen)
        for run in claim.choice.deferred { checker.announced(run.id, to: runner) }
        for run in claim.choice.runs { schedule(.finish(run.id), at: now + (table.claims[run.id]?.run.duration ?? 0)) }
    }

    private mutating func schedule(_ event: Event, at time: Int64) {
        var range = 0..<events.count
        while !range.isEmpty {
            let middle = (range.lowerBound + range.upperBound) / 2
            range = events[middle].time > time ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        events.insert((time, event), at: range.lowerBound)
    }
}
