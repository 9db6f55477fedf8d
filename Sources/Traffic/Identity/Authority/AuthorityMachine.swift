import ApusPrimitives

/// What one authority knows of the trust in the store: whether it may sign, and when a rollover moves on.
///
/// It measures by its own monotonic clock how long it has seen a phase, so no wrong time of day can hurry a rollover, and time in
/// which no workload could renew here does not count.
struct AuthorityMachine {
    private struct Sight {
        let trust: Trust
        /// The trust was this at some moment since then.
        var confirmed: MonotonicTime
        /// The store has had it from then on at the latest.
        let since: MonotonicTime
    }

    private var sight: Sight?

    /// The store answered a read that began at `asked`.
    mutating func read(_ trust: Trust, asked: MonotonicTime, answered: MonotonicTime) {
        if let sight, asked < sight.confirmed { return }
        if signing(at: answered) == trust {
            sight?.confirmed = asked
        } else {
            sight = Sight(trust: trust, confirmed: asked, since: answered)
        }
    }

    /// The store has no trust domain, or one that is not ours.
    mutating func lost() {
        sight = nil
    }

    /// What to sign by; nil when the store has been away for too long.
    func signing(at now: MonotonicTime) -> Trust? {
        sight.flatMap { now - $0.confirmed <= $0.trust.staleLimit ? $0.trust : nil }
    }

    /// The trust whose phase is over: advance it in the store, unless the store has another by now.
    func due(at now: MonotonicTime) -> Trust? {
        guard let sight, sight.trust.phase != .steady, now - sight.since >= sight.trust.phaseDuration else {
            return nil
        }
        return signing(at: now)
    }
}
