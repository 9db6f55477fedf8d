import ApusChannels
import ApusPrimitives
import ApusSQL

/// Runs that a transaction of the application inserts as claimed, which saves a write and a commit for each.
///
/// Such a transaction may run several times, undo the insertion, or cancel the run again, and it cannot see a pause without
/// a round trip. So a run starts only after the loop has read its row.
extension RunQueue {
    struct Promise: Sendable {
        let run: RunCandidate
        let validUntil: MonotonicTime
    }

    /// Returns nil if a new run has to queue. Otherwise, call `confirm` once the transaction has ended.
    func promise(_ run: RunCandidate) -> Promise? {
        guard runner.stoppingSince == nil else { return nil }
        let name: String = run.lane.name
        let isPromised: Bool = state.withLock { state in
            let room: Int = min(state.room, state.scheduler.ownRoom(for: name))
            guard state.isRunning, state.hasSurveyed, state.promised + state.unconfirmed.count < room else {
                return false
            }
            // Under a steady load some run is always ready, and quick ones do not mind being overtaken briefly.
            let mayOvertake: Bool = state.isCaughtUp && state.scheduler.claimsAhead(name)
            guard mayOvertake || !state.scheduler.hasBacklog(at: .max) else { return false }
            state.promised += 1
            return true
        }
        return isPromised ? Promise(run: run, validUntil: runner.lease.validity) : nil
    }

    func confirm(_ promise: Promise) {
        let isFirst: Bool = state.withLock { state in
            state.promised -= 1
            state.unconfirmed.append(promise)
            return state.unconfirmed.count == 1
        }
        if isFirst { wakeLoop() }
    }

    /// Begins the promised runs that are still this runner's, and releases those of them that must not start now.
    func beginPromised(for driver: any RunDriver) async {
        let promises: [Promise] = state.withLock { state in
            // The row of an active run is this runner's too, but not because of the promise.
            exchange(&state.unconfirmed, with: []).filter { promise in
                guard state.active[promise.run.id] != nil else { return true }
                state.scheduler.announce(promise.run.lane, dueAt: promise.run.dueAt)
                return false
            }
        }
        guard !promises.isEmpty else { return }
        let admission: RunAdmission? = admission
        guard
            let found = try? await runner.database.read({ [self] connection in
                try read(promises, in: RunStore(table, of: runner, admission: admission, in: connection), for: driver)
            })
        else { return doubt() }
        var rejected: [RunClaim] = found.rejected
        let now: MonotonicTime = runner.time.now()
        let starts: [Start] = state.withLock { state in
            for run in found.queued { state.scheduler.announce(run.lane, dueAt: run.dueAt) }
            return found.starts.filter { start in
                let claim: RunClaim = start.claim
                // Several runs of one body may have promised the same ID.
                guard state.active[claim.id] == nil else { return false }
                guard now < claim.validUntil, state.room > 0, state.scheduler.ownRoom(for: claim.run.lane.name) > 0
                else {
                    rejected.append(claim)
                    return false
                }
                state.scheduler.start(claim.run)
                state.active[claim.id] = claim
                return true
            }
        }
        begin(starts, for: driver)
        await undo(rejected)
    }

    /// - Returns: also the runs that exist without this runner's claim, as one does that has replaced an ended job.
    private func read(_ promises: [Promise], in store: RunStore, for driver: any RunDriver) throws
        -> (starts: [Start], rejected: [RunClaim], queued: [RunCandidate])
    {
        var found: (starts: [Start], rejected: [RunClaim], queued: [RunCandidate]) = ([], [], [])
        for (promise, row) in zip(promises, try store.rows(ofPromised: promises.map(\.run.id))) {
            guard let row else { continue }
            guard try row.decode("is_own", as: Int.self) == 1 else {
                found.queued.append(promise.run)
                continue
            }
            let claim = try RunClaim(
                promise.run, row: row, maxLostClaims: nil, validUntil: promise.validUntil,
                pass: store.passes[promise.run.id])
            if try row.decode("may_start", as: Int.self) == 1, store.admits(claim.id),
                let work = try driver.work(for: claim, row: row, in: store.connection)
            {
                found.starts.append(Start(claim: claim, work: work))
            } else {
                found.rejected.append(claim)
            }
        }
        return found
    }
}
