import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSQL
import Logging
import ServiceLifecycle

extension SagaCoordinator {
    /// This coordinator failed to renew its claims in time, so another coordinator may have taken over its sagas.
    private struct ClaimsExpired: Error {}

    /// Runs sagas until a graceful shutdown (see `Settings.shutdownTimeout`), or until the task is cancelled.
    ///
    /// Database errors are retried forever, and are not thrown.
    public func run() async throws {
        monitor.markStarted()
        defer { metrics.stopped() }
        await withGracefulShutdownHandler {
            // The application may cancel `run`, and call it again after a shutdown has begun. `wasPaused` then makes
            // the loop run once despite `isStopping`, so that the sagas in progress can finish.
            var wasPaused: Bool = active.withLock { $0.isStopping && $0.hasRun }
            while exchange(&wasPaused, with: false) || !isStopping, !Task.isCancelled {
                do {
                    try await session()
                } catch is ClaimsExpired {
                    logger.warning("saga claims expired before they were renewed: starting over")
                } catch {
                    logger.error("the saga coordinator failed: starting over", metadata: ["error": "\(error)"])
                    try? await time.sleep(for: settings.pollInterval)
                }
            }
        } onGracefulShutdown: {
            let now: MonotonicTime = self.time.now()
            self.changeCapacity { $0.stoppingSince = $0.stoppingSince ?? now }
            self.wake()
        }
        // Release the claims so that no other coordinator has to wait for them to expire. This runs in a new task,
        // because the current one may have been cancelled.
        await Task { await self.releaseClaims() }.value
    }

    /// Adds the label `partition` to the gauges of this coordinator. Call it before `run`.
    package func labelMetrics(partition: Int) { metrics.label(partition: partition) }

    var isStopping: Bool { active.withLock { $0.isStopping } }

    /// The deadline for the first phase of a shutdown; nil if no shutdown has begun. In that phase, the coordinator
    /// keeps running sagas, and even starts those that become due. Without a deadline, a busy coordinator might never
    /// stop.
    private var finishingEnd: MonotonicTime? {
        active.withLock { $0.stoppingSince }.map { $0 + settings.shutdownTimeout / 3 }
    }

    /// Whether the first phase of a shutdown is over. Each saga must then stop as soon as its progress is saved.
    var mustLeave: Bool { finishingEnd.map { time.now() >= $0 } ?? false }

    /// Runs sagas until a shutdown, or until this coordinator's claims (its leases on the sagas) expire. An earlier
    /// call or process may have left claims under this coordinator's ID, `owner`. Those claims are released first, so
    /// that their sagas can run immediately.
    private func session() async throws {
        let taken = try await store.takeOver(names, at: clock.now())
        if taken.claims > 0 || taken.stuck > 0 {
            logger.notice(
                "resumed sagas of an earlier run",
                metadata: ["claims": "\(taken.claims)", "stuck": "\(taken.stuck)", "owner": "\(owner)"])
        }
        let hasExpired = Locked(false)
        active.withLock { $0.beginSession() }
        defer { changeCapacity { $0.endSession() } }
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.renewClaims(hasExpired) }
            group.addTask { await self.runMaintenance() }
            if let gate = store.gate { group.addTask { await gate.watch(for: self) } }
            if let poll = store.database.sharedPoll {
                group.addTask { await poll.whenDue(in: "apus_sagas", by: self.clock, self.wake) }
            }
            var nextPoll = time.now()
            var nextSave = nextPoll + settings.pollInterval
            // A child task sets `hasExpired` if it could not renew this coordinator's claims on its sagas in time. The
            // flag is needed because an error thrown by a child task does not stop this loop.
            while !mustLeave, !Task.isCancelled, !hasExpired.withLock({ $0 }) {
                execute(active.withLock { $0.takeReady() }, in: &group)
                if active.withLock({ exchange(&$0.needsPoll, with: false) }) || time.now() >= nextPoll {
                    nextPoll = await startDue(in: &group)
                }
                if time.now() >= nextSave {
                    nextSave = time.now() + settings.pollInterval
                    saveSlowSagas(in: &group)
                }
                let end: MonotonicTime? = finishingEnd
                if let end, active.withLock({ $0.isIdle(until: end) }) { break }
                await waitForWakeUp(until: min(nextPoll, nextSave, end ?? nextSave))
            }
            await waitForActive(in: &group)
            group.cancelAll()
        }
    }

    /// Claims and starts the due sagas for which there are free slots. Returns when to poll for due sagas next.
    private func startDue(in group: inout ThrowingDiscardingTaskGroup<any Error>) async -> MonotonicTime {
        await startDeferred(in: &group)
        let now = clock.now()
        let later = time.now() + store.database.ownPollInterval(settings.pollInterval)
        let (running, room, wasQueuing) = active.withLock { active in
            if active.room <= 0 { active.hasBacklog = true }
            return (active.sagas, active.room, active.hasBacklog && !active.isStopping)
        }
        guard room > 0 else { return later }
        let deferredUntil: Int64? = active.withLock { $0.states.deferredUntil }
        do {
            let found = try await store.claim(
                names, limit: room, excluding: Set(running.keys), at: now, until: now + claimMilliseconds,
                definitions: definitions.withLock { $0 }, hasBacklog: wasQueuing,
                among: (deferredUntil.map { $0 + 1 } ?? .min)...Int64.max
            ) {
                due in self.active.withLock { $0.setAside(due, at: now) }
            }
            let hasBacklog = found.sagas.count == room || found.nextDue == now
            let nextDue: MonotonicTime? = found.nextDue.map { time.now() + .milliseconds(max(0, $0 - clock.now())) }
            let hasRoom = changeCapacity { active in
                active.nextDue = nextDue
                active.claimed(found.sagas)
                active.hasBacklog = hasBacklog
                return active.room > 0
            }
            execute(found.sagas, in: &group)
            // With a backlog of due sagas, poll again now if a slot is free. Otherwise return the regular poll time,
            // `later`. A saga that finishes before then wakes the main loop, which polls early.
            if hasBacklog { return hasRoom ? time.now() : later }
            return min(later, nextDue ?? later)
        } catch {
            active.withLock { $0.claimed([]) }
            if !Task.isCancelled {
                logger.error("cannot query due sagas", metadata: ["error": "\(error)"])
            }
            return later
        }
    }

    /// Claims and starts the oldest of the sagas that wait for memory, as far as it has become free.
    private func startDeferred(in group: inout ThrowingDiscardingTaskGroup<any Error>) async {
        let (end, limit): (Int64?, Int) = active.withLock {
            ($0.states.deferredUntil, min($0.room, $0.states.expectedRoom))
        }
        guard let end, limit > 0 else { return }
        let now: Int64 = clock.now()
        do {
            let found = try await store.claim(
                names, limit: limit, excluding: active.withLock { Set($0.ids) }, at: now,
                until: now + claimMilliseconds,
                definitions: definitions.withLock { $0 }, among: Int64.min...end
            ) {
                due in self.active.withLock { $0.setAside(due, at: now) }
            }
            let hasMore: Bool = found.sagas.count == limit || found.nextDue == now
            let pollsAgain: Bool = changeCapacity { active in
                active.claimed(found.sagas)
                if !hasMore { active.states.deferredUntil = nil }
                return hasMore && active.states.hasRoom
            }
            execute(found.sagas, in: &group)
            if pollsAgain { wake() }
        } catch {
            active.withLock { $0.claimed([]) }
            if !Task.isCancelled { logger.error("cannot query due sagas", metadata: ["error": "\(error)"]) }
        }
    }

    /// Saves each saga whose progress has been unsaved for `maxUnsavedTime`, so that its stored status stays current.
    /// The coordinator calls this method only once per `pollInterval`, so that these extra saves add little load.
    private func saveSlowSagas(in group: inout ThrowingDiscardingTaskGroup<any Error>) {
        let limit = clock.now() - settings.maxUnsavedTime.milliseconds
        for progress in active.withLock({ Array($0.sagas.values) }) {
            guard let unsaved = progress.takeUnsaved(since: limit) else { continue }
            // Errors are ignored: this save only refreshes the status, and the saga's next regular save logs failures.
            group.addTask { try? await self.store.save(unsaved) }
        }
    }

    private func execute(_ sagas: [ClaimedSaga], in group: inout ThrowingDiscardingTaskGroup<any Error>) {
        guard !sagas.isEmpty else { return }
        metrics.counted(active: active.withLock { $0.ids.count })
        for saga in sagas { group.addTask { await self.execute(saga) } }
    }

    private func execute(_ saga: ClaimedSaga) async {
        let definition = definitions.withLock { $0[saga.record.name] }
        var hasEnded = false
        if let definition { hasEnded = await SagaExecution(saga, definition: definition, coordinator: self).run() }
        saga.pass?.end()
        let (mustNotify, count) = changeCapacity { ($0.leave(saga.record.id, hasEnded: hasEnded), $0.ids.count) }
        metrics.counted(active: count)
        if mustNotify { wakeLoop() }
    }

    func wakeLoop() {
        _ = wakeUps.trySend(())
    }

    private func waitForWakeUp(until moment: MonotonicTime) async {
        try? await select {
            receive(from: wakeUps) { _ in }
            timeout(moment - time.now(), time: time) {}
        }
    }

    private func waitForActive(in group: inout ThrowingDiscardingTaskGroup<any Error>) async {
        let end = (active.withLock { $0.stoppingSince } ?? time.now()) + settings.shutdownTimeout
        while !Task.isCancelled, active.withLock({ !$0.ids.isEmpty }), time.now() < end {
            execute(active.withLock { $0.takeReady() }, in: &group)
            await waitForWakeUp(until: end)
        }
    }

    private func renewClaims(_ hasExpired: Locked<Bool>) async throws {
        var valid = time.now() + settings.claimTTL
        var nextRound: MonotonicTime = time.now() + store.renewer.interval
        var locked: [String] = []
        while !Task.isCancelled {
            do {
                try await time.sleep(
                    until: locked.isEmpty ? nextRound : min(nextRound, time.now() + store.renewer.lockedInterval))
            } catch {
                return
            }
            let start = time.now()
            do {
                if start < min(nextRound, valid) {
                    locked = try await store.renew(locked, by: valid).locked
                } else if start < valid {
                    let renewal: ClaimRenewer.Outcome = try await renewActive(by: valid)
                    valid = renewal.validUntil
                    locked = renewal.locked
                }
            } catch {
                logger.warning("cannot renew saga claims", metadata: ["error": "\(error)"])
            }
            if start >= nextRound { nextRound = time.now() + store.renewer.interval }
            if time.now() >= valid, !Task.isCancelled {
                hasExpired.withLock { $0 = true }
                wakeLoop()
                throw ClaimsExpired()
            }
        }
    }

    /// Renews the claims of the running sagas. It gives up when they expire, at `end`, so that their steps can be stopped.
    private func renewActive(by end: MonotonicTime) async throws -> ClaimRenewer.Outcome {
        let tokens: [String: Int64] = active.withLock { $0.sagas }.mapValues(\.fencingToken)
        guard !tokens.isEmpty else { return ClaimRenewer.Outcome(validUntil: time.now() + settings.claimTTL) }
        let renewal: ClaimRenewer.Outcome = try await store.renew(tokens.keys.sorted(), by: end)
        // A late renewal may have missed a saga because it has ended, or because another coordinator has it.
        if time.now() >= end, renewal.renewedCount < tokens.count, try await store.isAnyTakenOver(of: tokens) {
            throw ClaimsExpired()
        }
        return renewal
    }

    /// Periodically purges the sagas that are past their retention, and counts the stuck and overdue ones.
    private func runMaintenance() async {
        while !Task.isCancelled {
            var isClear: Bool = false
            do {
                let stuck: Int = try await store.countStuck(known: names, at: clock.now())
                metrics.counted(stuck: stuck)
                let overdue: Int = try await store.countOverdue()
                metrics.counted(overdue: overdue)
                isClear = stuck == 0 && overdue == 0
                let limit = clock.wall() - settings.retention.milliseconds
                let batch = max(settings.purgeBatch, 1)
                while try await store.purge(endedBefore: limit, limit: batch) == batch {}
            } catch {
                if !Task.isCancelled { logger.warning("saga maintenance failed", metadata: ["error": "\(error)"]) }
            }
            try? await time.sleep(for: settings.pollInterval * 10)
            guard let poll = store.database.sharedPoll else { continue }
            if isClear { await poll.waitForMaintenance(of: "apus_sagas", retention: settings.retention, by: clock) }
            wake()
        }
    }

    private func releaseClaims() async {
        do {
            try await store.release(at: clock.now())
        } catch {
            logger.warning("cannot release saga claims: they will expire", metadata: ["error": "\(error)"])
        }
    }

    var claimMilliseconds: Int64 { settings.claimTTL.milliseconds }
}
