import ApusChannels
import ApusPrimitives
import ApusSQL

/// Runs that are claimed before their kind has slots for them. A claim takes milliseconds, so it would limit quick jobs.
extension RunQueue {
    struct Waiting: Sendable {
        let start: Start
        let since: MonotonicTime
    }

    private static let quickRun: Duration = .milliseconds(5)
    /// After this time, the kind has turned out to be slow. Its waiting runs return to the table, where other runners can
    /// take them, and where other tenants and priorities can overtake them.
    private static let maxWait: Duration = .milliseconds(100)

    /// Begins the tasks of claimed runs, and of those that have waited, as far as their kinds have slots.
    func begin(_ starts: [Start], for driver: any RunDriver) {
        let now: MonotonicTime = runner.time.now()
        let (startable, count): ([Start], Int) = state.withLock { state in
            var startable: [Start] = []
            for start in starts {
                let name: String = start.claim.run.lane.name
                if state.waiting[name] != nil || state.scheduler.excess(of: name) > 0 {
                    state.waiting[name, default: []].append(Waiting(start: start, since: now))
                } else {
                    startable.append(start)
                }
            }
            for name in state.waiting.keys.sorted() {
                while let start = state.nextWaiting(of: name) { startable.append(start) }
            }
            return (startable, state.active.count)
        }
        guard !startable.isEmpty else { return }
        driver.slotsChanged(active: count)
        for start in startable { spawn(start, for: driver) }
    }

    /// Gives up the slot of a run whose code has returned, so that the next claim can share a commit with its outcome.
    func vacate(_ claim: RunClaim, after duration: Duration, for driver: any RunDriver) {
        let name: String = claim.run.lane.name
        let next: Start? = state.withLock { state in
            state.scheduler.finish(claim.id)
            // Without the loop, nothing would return the waiting runs.
            if state.isRunning { state.scheduler.noteRun(of: name, wasQuick: duration < Self.quickRun) }
            return state.nextWaiting(of: name)
        }
        if let next { spawn(next, for: driver) } else { wakeLoop() }
    }

    /// The time at which `returnWaiting` next has work.
    var waitingEnd: MonotonicTime? {
        state.withLock { $0.waiting.values.compactMap(\.first?.since).min() }.map { $0 + Self.maxWait }
    }

    /// Releases the waiting runs of each kind in which one has waited too long by `time`. They keep their places in their
    /// lanes, and no attempt is counted.
    func returnWaiting(at time: MonotonicTime) async {
        let claims: [RunClaim] = state.withLock { state in
            let slow: [String] = state.waiting.filter { $1.contains { $0.since + Self.maxWait <= time } }.keys.sorted()
            for name in slow { state.scheduler.stopClaimingAhead(of: name) }
            let claims: [RunClaim] = slow.flatMap { state.waiting.removeValue(forKey: $0) ?? [] }.map(\.start.claim)
            for claim in claims { state.remove(claim) }
            return claims
        }
        await undo(claims)
    }

    /// Releases the claims of runs that have not begun, and that have no slots.
    func undo(_ claims: [RunClaim]) async {
        guard !claims.isEmpty else { return }
        do {
            try await transaction { try $0.undo(claims) }
        } catch {
            doubt()
        }
        for claim in claims { claim.pass?.end() }
        state.withLock { state in
            // They are timers now, which may be older than a partial survey looks.
            state.surveyedAt = .min
            state.nextDue = 0
        }
    }
}

extension RunQueue.State {
    /// Removes the oldest waiting run of a kind, if that has a slot for it.
    mutating func nextWaiting(of name: String) -> RunQueue.Start? {
        guard let count = waiting[name]?.count, count > scheduler.excess(of: name) else { return nil }
        defer { if count == 1 { waiting[name] = nil } }
        return waiting[name]?.popFirst()?.start
    }
}
