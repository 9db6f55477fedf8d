import ApusChannels
import ApusPrimitives

/// Runs that the driver itself stores as claimed, which saves the commit of a claim.
extension RunQueue {
    /// The number of new runs that could start immediately; nil if the loop is not running, so that waiting is futile.
    var freeSlots: Int? {
        guard runner.stoppingSince == nil else { return nil }
        return state.withLock { $0.isRunning ? freeSlots(in: $0) : nil }
    }

    /// Whether a new run would have to queue.
    var isSaturated: Bool { state.withLock { freeSlots(in: $0) == 0 } }

    private func freeSlots(in state: State) -> Int {
        state.hasSurveyed && !state.scheduler.hasBacklog(at: .max) ? max(0, state.room) : 0
    }

    /// Reserves a slot for a new run, unless it has to queue.
    ///
    /// - Returns: its claim, and the session to pass to `hand(over:work:of:)`.
    func admit(_ run: RunCandidate, state stored: [UInt8]) -> (claim: RunClaim, session: Int)? {
        guard runner.stoppingSince == nil else { return nil }
        let gate: (any RunGate)? = admission?.gate
        let pass: (any RunPass)? = gate.flatMap { $0.enter($0.key(of: run.id, state: stored), run: run.id) }
        guard gate == nil || pass != nil else { return nil }
        let claim = RunClaim(run, token: 1, validUntil: runner.lease.validity, pass: pass)
        return state.withLock { state in
            guard state.isRunning, freeSlots(in: state) > 0, state.active[run.id] == nil else { return nil }
            if StateBudget.isLarge(run.bytes), state.scheduler.defersLargeStates { return nil }
            state.scheduler.start(run)
            state.active[run.id] = claim
            state.unstored.insert(run.id)
            return (claim, state.session)
        }
    }

    /// Starts an admitted run once its row is committed, or else frees its slot.
    ///
    /// - Parameter work: nil if the run was not stored.
    /// - Returns: whether it starts. If the loop has stopped meanwhile, a later survey finds the run.
    func hand(over claim: RunClaim, work: RunWork?, of session: Int) -> Bool {
        let (isStarted, mustWake): (Bool, Bool) = state.withLock { state in
            state.unstored.remove(claim.id)
            guard let work, session == state.session else {
                state.remove(claim)
                if work != nil { state.doubtUntil = runner.lease.validity }
                // A claim may have held back a stored run with this ID.
                if state.scheduler.hasDueRuns || work != nil { state.needsSurvey = true }
                return (false, true)
            }
            state.starts.append(Start(claim: claim, work: work))
            return (true, state.starts.count == 1)
        }
        if !isStarted { claim.pass?.end() }
        if mustWake { wakeLoop() }
        return isStarted
    }

    /// Notes that a transaction with a claim may have committed although it has failed.
    func doubt() {
        state.withLock { state in
            state.doubtUntil = runner.lease.validity
            state.needsSurvey = true
        }
    }
}
