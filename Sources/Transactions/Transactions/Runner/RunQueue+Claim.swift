import ApusChannels
import ApusPrimitives
import ApusSQL
import Logging
import Metrics

extension RunQueue {
    /// The result of the transaction that surveys and claims.
    private struct Round: Sendable {
        var survey: RunSurvey?
        var stops: [(RunClaim, RunClaim.Stop)] = []
        var claim: (plan: ClaimPlan, seen: ClaimPlan.Observation, choice: ClaimPlan.Choice)?
        var starts: [Start] = []
        /// The chosen runs that the driver has released again.
        var declined: [String] = []
        /// The IDs and names of the runs among `State.uncounted` that this runner still had.
        var counted: [SQLRow] = []
    }

    /// During a backlog, a survey searches everything only after this time, and otherwise only recent timers. While another
    /// session holds a snapshot, PostgreSQL keeps the index entries of all runs that have left, and a search passes them.
    private static let fullSurveyMilliseconds: Int64 = 1_000

    /// Releases the claims that this instance has left behind, and tries its stuck runs again, since a restart may have
    /// brought code that can continue them. Call it only while the queue executes nothing.
    func takeOver(in database: (any SQLDatabase)? = nil) async throws {
        let names: [String] = names
        // A partition has one runner at a time, so all claims there are from one that is gone.
        // Elsewhere, another runner of this instance may have the same owner, but not the same kinds.
        let isOwn: SQLQuery = admission == nil ? "owner = \(runner.owner) AND name IN (\(list: names))" : "1 = 1"
        let (lost, stuck): ([SQLRow], Int) = try await transaction(in: database) { [self] store in
            try runner.clock.follow(table.clockTable, in: store.connection)
            try SteadyClock.markAsUsed(table.clockTable, in: store.connection)
            try store.takeOver(where: "run = \(runner.lease.id)", isLost: false, except: isActive)
            let isEarlier: SQLQuery = "\(isOwn) AND COALESCE(run, '') <> \(runner.lease.id)"
            return try (store.takeOver(where: isEarlier, isLost: true), store.retryStuck(names))
        }
        try reportLost(lost)
        if stuck > 0 { runner.logger.notice("trying parked runs again after a start", metadata: ["count": "\(stuck)"]) }
    }

    /// Claims due runs for the free slots, in one transaction, and returns them.
    ///
    /// - Parameters:
    ///   - surveys: whether to first search for the runs that nobody has announced.
    ///   - database: another connection to the runner's database.
    func claim(for driver: any RunDriver, surveys: Bool, in database: (any SQLDatabase)? = nil) async throws -> [Start]
    {
        let now: Int64 = runner.clock.now()
        let (since, hasDoubt, checksStops): (Int64?, Bool, Bool) = state.withLock { state in
            guard surveys else { return (nil, false, false) }
            let isRecent: Bool = state.surveyedAt <= now && state.surveyedAt > now - Self.fullSurveyMilliseconds
            state.needsSurvey = false
            state.nextDue = nil
            state.hasSurveyedPartly = isRecent && state.scheduler.hasBacklog(at: now)
            if !state.hasSurveyedPartly { state.surveyedAt = now }
            let hasDoubt: Bool = state.doubtUntil != nil
            if let end = state.doubtUntil, end <= runner.time.now() { state.doubtUntil = nil }
            let since: Int64? = state.hasSurveyedPartly ? state.surveyedAt - Self.fullSurveyMilliseconds : nil
            return (since, hasDoubt, exchange(&state.needsStopCheck, with: false))
        }
        let uncounted: Set<String> =
            hasDoubt ? state.withLock { state in state.uncounted.filter { state.active[$0] == nil } } : []
        let hasVacated: Bool = state.withLock { state in
            state.isClaiming = true
            return state.active.count > state.scheduler.running.count
        }
        defer { state.withLock { $0.endClaim() } }
        let round: Round
        do {
            round = try await transaction(in: database, joinsSaves: hasVacated && database == nil) { [self] store in
                var round = Round()
                if checksStops { round.stops = try stops(among: claims, in: store.connection) }
                let isOwn: SQLQuery = "run = \(runner.lease.id)"
                if !uncounted.isEmpty {
                    round.counted = try store.takeOver(where: isOwn, isLost: true) { !uncounted.contains($0) }
                }
                if hasDoubt { try store.takeOver(where: isOwn, isLost: false, except: isActive) }
                if surveys {
                    round.survey = try store.survey(since: since) { change in state.withLock { change(&$0.scheduler) } }
                }
                try claim(in: store, for: driver, adding: &round)
                return round
            }
        } catch {
            doubt()
            throw error
        }
        if !uncounted.isEmpty { state.withLock { $0.uncounted.subtract(uncounted) } }
        apply(round)
        for (claim, reason) in round.stops { claim.stop(because: reason) }
        try? reportLost(round.counted + (round.survey?.takenOver ?? []))
        return round.starts
    }

    private func claim(in store: RunStore, for driver: any RunDriver, adding round: inout Round) throws {
        let now: Int64 = runner.clock.now()
        guard !mustLeave, let plan = state.withLock({ $0.scheduler.plan(limit: $0.room, at: now) }) else { return }
        let seen: ClaimPlan.Observation = try store.observe(plan, isActive: isActive)
        let choice: ClaimPlan.Choice = plan.choose(from: seen)
        round.claim = (plan, seen, choice)
        let validUntil: MonotonicTime = runner.lease.validity
        for (run, row) in zip(choice.runs, try store.claim(choice)) {
            let limits: RunLimits? = plan.kinds.first { $0.name == run.lane.name }?.limits
            let claim = try RunClaim(
                run, row: row, maxLostClaims: limits?.maxLostClaims, validUntil: validUntil, pass: store.passes[run.id])
            if let work = try driver.work(for: claim, row: row, in: store.connection) {
                round.starts.append(Start(claim: claim, work: work))
            } else {
                round.declined.append(run.id)
            }
        }
    }

    private func apply(_ round: Round) {
        state.withLock { state in
            if let survey = round.survey {
                state.hasSurveyed = true
                // The timers that are left may be older than a partial survey looks.
                if survey.hasMore { state.surveyedAt = .min }
                // A timer may have been announced during the transaction.
                state.nextDue = [state.nextDue, survey.nextDue].compactMap { $0 }.min()
            }
            guard let (plan, seen, choice) = round.claim else { return }
            state.scheduler.claimed(choice, by: plan, seen)
            let foundCount: Int = seen.found.values.reduce(0) { $0 + $1.candidates.count }
            state.isCaughtUp = choice.runs.count == foundCount && foundCount < plan.room
            for id in round.declined { state.scheduler.finish(id) }
            for start in round.starts { state.active[start.claim.id] = start.claim }
            if state.hasSurveyedPartly, !state.scheduler.hasBacklog(at: plan.now) { state.needsSurvey = true }
        }
    }

    private func isActive(_ id: String) -> Bool { state.withLock { $0.active[id] != nil } }

    private func reportLost(_ rows: [SQLRow]) throws {
        for row in rows { try reportLost(row.decode("id"), of: row.decode("name")) }
    }

    private func reportLost(_ id: String, of name: String) {
        Counter(label: "apus_run_lost_claims_total", dimensions: [("name", name)]).increment()
        runner.logger.warning(
            "an attempt has lost its claim, and is repeated", metadata: ["name": "\(name)", "run": "\(id)"])
    }

    /// Does what the loop would do until nothing more can start, for a test that controls the time and the tasks.
    ///
    /// See `WorkflowWorker.startDue(in:start:)`.
    func startDue(
        for driver: any RunDriver, in database: any SQLDatabase,
        start: (String, @escaping @Sendable () async -> Void) -> Void
    ) async throws -> Int64? {
        if state.withLock({ !$0.hasSurveyed }) { try await takeOver(in: database) }
        while true {
            state.withLock { state in
                state.surveyedAt = .min
                state.needsStopCheck = true
            }
            for run in try await claim(for: driver, surveys: true, in: database) {
                start(run.claim.id) { [self] in
                    await withTaskCancellationHandler {
                        await spawn(run, for: driver).value
                    } onCancel: {
                        run.claim.stop(because: .requested)
                    }
                }
            }
            let now: Int64 = runner.clock.now()
            let wish: Wish = state.withLock { Wish($0, at: now) }
            guard
                wish.claims || wish.time.map({ $0 <= now }) == true
                    || state.withLock({ $0.room > 0 && $0.scheduler.wantsSurvey })
            else { return wish.time }
        }
    }

    /// Begins the task of a claimed run.
    @discardableResult
    func spawn(_ start: Start, for driver: any RunDriver) -> Task<Void, Never> {
        let task = Task { await execute(start, for: driver) }
        start.claim.attach(task)
        _ = spawns.trySend(())
        return task
    }

    private func execute(_ start: Start, for driver: any RunDriver) async {
        let claim: RunClaim = start.claim
        let crashes = await CrashGuard(of: claim, in: runner.crashes, noun: table.noun)
        // A run that was claimed ahead may have been cancelled while it waited.
        let ending: RunWork.Ending = claim.stop == nil ? await start.work.run(crashes) : .abandoned
        if ending == .abandoned || ending == .superseded {
            // It needs a task that is not cancelled.
            await Task { await release(claim, isLost: ending == .abandoned && claim.stop != .requested) }.value
        } else if crashes.parkingReason != nil {
            await crashes.forget()
        }
        claim.pass?.end()
        let isStopping: Bool = runner.stoppingSince != nil
        let (count, mustWake): (Int, Bool) = state.withLock { state in
            state.remove(claim)
            if ending != .ended { state.needsSurvey = true }
            let mayStart: Bool = state.scheduler.hasDueRuns || !state.waiting.isEmpty
            return (state.active.count, state.needsSurvey || isStopping || mayStart)
        }
        driver.slotsChanged(active: count)
        if mustWake { wakeLoop() }
    }

    /// Releases a claim that its driver has abandoned, if this runner still has it.
    private func release(_ claim: RunClaim, isLost: Bool) async {
        // The loop releases all claims together when it ends.
        guard isLost || state.withLock({ $0.isRunning || $0.session == 0 }) else { return }
        // The error that has stopped the driver may well come again.
        let due: Int64 =
            runner.clock.now() + (isLost && claim.stop == nil ? runner.settings.pollInterval.milliseconds : 0)
        do {
            let count: Int = try await runner.database.execute(
                """
                UPDATE \(table.name) SET \(RunStore.takeOver(in: table, isLost: isLost, dueAt: due))
                WHERE id = \(claim.id) AND token = \(claim.token) AND run = \(runner.lease.id)
                """)
            if isLost, count == 1 { reportLost(claim.id, of: claim.run.lane.name) }
        } catch {
            if isLost { state.withLock { _ = $0.uncounted.insert(claim.id) } }
            doubt()
        }
    }
}
