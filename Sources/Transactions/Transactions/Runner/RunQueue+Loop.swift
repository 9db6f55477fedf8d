import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

extension RunQueue {
    /// Claims and executes runs until a shutdown or a cancellation, and then releases its claims.
    func run(_ driver: any RunDriver) async {
        while !Task.isCancelled, !mustLeave {
            do {
                try await takeOver()
                await session(driver)
                break
            } catch {
                guard !Task.isCancelled else { break }
                runner.logger.error("cannot start the \(table.noun)s; trying again", metadata: ["error": "\(error)"])
                try? await runner.time.sleep(for: runner.settings.pollInterval)
            }
        }
        // No other runner then has to wait for the claims to expire. This task may have been cancelled.
        await Task { await releaseClaims() }.value
    }

    private func session(_ driver: any RunDriver) async {
        state.withLock { state in
            state.session |= 1
            state.needsSurvey = true
            state.hasSurveyed = false
            state.surveyedAt = .min
        }
        await withDiscardingTaskGroup { group in
            group.addTask { await self.maintain(driver) }
            if settings.watchesCancellations { group.addTask { await self.watchCancellations() } }
            if let gate = admission?.gate { group.addTask { await gate.watch(for: self) } }
            if let poll = runner.database.sharedPoll { group.addTask { await self.follow(poll) } }
            await claimUntilStopped(driver, in: &group)
            await returnWaiting(at: .distantFuture)
            await waitForActive(driver)
            group.cancelAll()
        }
        let claims: [RunClaim] = state.withLock { state in
            state.session += 1
            let waiting: [Start] = exchange(&state.waiting, with: [:]).values.joined().map(\.start)
            for start in exchange(&state.starts, with: []) + waiting { state.remove(start.claim) }
            return Array(state.active.values)
        }
        for claim in claims { claim.stop(because: .requested) }
        for claim in claims { await claim.task?.value }
        driver.slotsChanged(active: state.withLock { $0.active.count })
    }

    private func claimUntilStopped(_ driver: any RunDriver, in group: inout DiscardingTaskGroup) async {
        let time: TimeSource = runner.time
        let interval: Duration = runner.settings.pollInterval
        // One query of the process polls for all databases that share it, so their own polls are only a fallback.
        let idleInterval: Duration = runner.database.sharedPoll == nil ? interval : .seconds(86_400)
        var polledAt: MonotonicTime = time.now()
        var nextWrites: MonotonicTime = polledAt + interval
        var notBefore: MonotonicTime = polledAt
        var waitingSince: MonotonicTime?
        while !mustLeave, !Task.isCancelled {
            begin(state.withLock { exchange(&$0.starts, with: []) }, for: driver)
            await beginPromised(for: driver)
            if let end = waitingEnd, end <= time.now() { await returnWaiting(at: time.now()) }
            if time.now() >= nextWrites {
                nextWrites = time.now() + interval
                for write in driver.periodicWrites() { group.addTask { await write() } }
            }
            let now: Int64 = runner.clock.now()
            let wish: Wish = state.withLock { Wish($0, at: now) }
            // Runs that wait may be blocked by those of another runner, and other tenants may have joined them there.
            waitingSince = wish.hasDueRuns ? waitingSince ?? time.now() : nil
            let nextPoll: MonotonicTime = min(
                polledAt + idleInterval, waitingSince.map { max($0, polledAt) + interval / 4 } ?? .distantFuture)
            let surveys: Bool = wish.surveys || time.now() >= nextPoll
            if surveys || wish.claims, time.now() >= notBefore {
                if surveys { polledAt = time.now() }
                do {
                    begin(try await claim(for: driver, surveys: surveys), for: driver)
                    driver.slotsChanged(active: state.withLock { $0.active.count })
                } catch {
                    guard !Task.isCancelled else { return }
                    runner.logger.error("cannot query due \(table.noun)s", metadata: ["error": "\(error)"])
                    notBefore = time.now() + interval
                }
                continue
            }
            let timer: MonotonicTime = wish.time.map { time.now() + .milliseconds($0 - now) } ?? nextPoll
            let end: MonotonicTime? = finishingEnd
            if let end, wish.isIdle, wish.time == nil || timer >= end { return }
            let next: MonotonicTime = surveys || wish.claims ? notBefore : min(nextPoll, timer)
            // A notification means that the database has answered somebody, so it ends the backoff after an error.
            let moment: MonotonicTime = min(next, nextWrites, end ?? nextWrites, waitingEnd ?? nextWrites)
            if await waitForWakeUp(until: moment) { notBefore = time.now() }
        }
    }

    /// What the loop has to do, according to the state at one moment.
    struct Wish {
        let surveys: Bool
        let claims: Bool
        let hasDueRuns: Bool
        let isIdle: Bool
        /// The next time at which a timer or a rate lets a run start.
        let time: Int64?

        init(_ state: State, at now: Int64) {
            let hasRoom: Bool = state.room > 0
            let isTimerDue: Bool = state.nextDue.map { $0 <= now } ?? false
            let wantsSurvey: Bool = state.needsSurvey || state.scheduler.wantsSurvey
            surveys = isTimerDue || state.needsStopCheck || wantsSurvey && (hasRoom || !state.hasSurveyed)
            claims = hasRoom && state.scheduler.hasBacklog(at: now)
            hasDueRuns = state.scheduler.hasDueRuns
            isIdle = state.active.isEmpty && state.unconfirmed.isEmpty
            // A far timer would overflow a duration, and the next poll comes first anyway.
            time = [state.nextDue, state.scheduler.nextStart(after: now)].compactMap { $0 }.min()
                .map { min($0, now + 100 * 365 * 86_400_000) }
        }
    }

    /// Returns whether a notification has ended the wait.
    @discardableResult
    private func waitForWakeUp(until moment: MonotonicTime) async -> Bool {
        let isWoken: Bool? = try? await select {
            receive(from: wakeUps) { _ in true }
            timeout(moment - runner.time.now(), time: runner.time) { false }
        }
        return isWoken == true
    }

    private func waitForActive(_ driver: any RunDriver) async {
        let end: MonotonicTime = (runner.stoppingSince ?? runner.time.now()) + runner.settings.shutdownTimeout
        while !Task.isCancelled, state.withLock({ !$0.active.isEmpty }), runner.time.now() < end {
            begin(state.withLock { exchange(&$0.starts, with: []) }, for: driver)
            await waitForWakeUp(until: end)
        }
    }

    private func releaseClaims() async {
        guard state.withLock({ $0.session > 0 }) else { return }
        do {
            let isOwn: SQLQuery = "run = \(runner.lease.id)"
            _ = try await transaction { try $0.takeOver(where: isOwn, isLost: false) }
        } catch {
            runner.logger.warning("cannot release claims: they will expire", metadata: ["error": "\(error)"])
        }
    }

    /// Wakes the loop after each shared poll that finds a ready run, a due timer or a claim that may have expired.
    private func follow(_ poll: any SharedPolling) async {
        while !Task.isCancelled {
            await poll.wait { [self] schema in
                let now: Int64 = runner.clock.now()
                return """
                    \(minimum("name", where: RunTable.isReady, in: schema)) IS NOT NULL
                    OR \(minimum("due_at_ms", where: RunTable.isTimer, in: schema)) <= \(now)
                    OR \(minimum("due_at_ms", where: RunTable.isClaimed, in: schema)) <= \(now)
                    """
            }
            wake()
        }
    }

    /// Returns a subquery for a shared poll. Unlike `EXISTS`, `MIN` makes PostgreSQL use an index.
    func minimum(_ column: SQLQuery, where condition: SQLQuery, in schema: String) -> SQLQuery {
        "(SELECT MIN(\(column)) FROM \(raw: schema).\(table.name) WHERE \(condition))"
    }
}
