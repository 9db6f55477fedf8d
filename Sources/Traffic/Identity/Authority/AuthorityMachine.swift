import ApusPrimitives

/// Decides from the reads of the store whether an authority may sign, and when a root rollover advances.
///
/// It times each phase on its own monotonic clock, so a wrong wall clock cannot speed up a rollover. The timer restarts
/// if the authority was unable to sign, because workloads could not renew then.
struct AuthorityMachine {
    private struct Observation {
        let trust: Trust
        /// The start of the latest read that returned `trust`.
        var confirmed: MonotonicTime
        /// The time at which the first read returned `trust`. The store has held it at least since then.
        let since: MonotonicTime
    }

    private var sight: Observation?

    /// Records a read of the store that began at `started` and ended at `completed`.
    mutating func read(_ trust: Trust, started: MonotonicTime, completed: MonotonicTime) {
        if let sight, started < sight.confirmed { return }
        if signing(at: completed) == trust {
            sight?.confirmed = started
        } else {
            sight = Observation(trust: trust, confirmed: started, since: completed)
        }
    }

    /// Records that the store has no trust domain, or a foreign one.
    mutating func lost() {
        sight = nil
    }

    /// Returns the trust to sign with, or nil if the store has been unavailable for too long.
    func signing(at now: MonotonicTime) -> Trust? {
        sight.flatMap { now - $0.confirmed <= $0.trust.staleLimit ? $0.trust : nil }
    }

    /// Returns the trust if its phase is over. The caller advances it in the store, unless it has changed there.
    func due(at now: MonotonicTime) -> Trust? {
        guard let sight, sight.trust.phase != .steady, now - sight.since >= sight.trust.phaseDuration else {
            return nil
        }
        return signing(at: now)
    }
}
