import ApusPrimitives

/// Hysteresis: after a failure, the subject must be stable for a hold time, which doubles with each repeated failure.
struct FlapDamper: Sendable {
    /// When the subject began to count as healthy; nil while it counts as failed.
    private var healthySince: MonotonicTime?
    private var steadySince: MonotonicTime?
    /// Nil before the first failure, so that the first observation is trusted immediately.
    private var hold: Duration?

    var isHealthy: Bool { healthySince != nil }
    var isNew: Bool { healthySince == nil && hold == nil }

    mutating func markFailed(at now: MonotonicTime, _ timing: SiteTiming) {
        steadySince = nil
        guard let since = healthySince else { return }
        healthySince = nil
        hold = now - since < timing.forgiveness ? hold.map { min($0 * 2, timing.maxHold) } ?? timing.hold : timing.hold
    }

    /// `seen` is the time of the latest heartbeat. Heartbeats must span the hold time, so a single one is not enough.
    mutating func observe(_ seen: MonotonicTime, isSteady: Bool, at now: MonotonicTime) {
        guard healthySince == nil else { return }
        guard let hold else { return healthySince = now }
        steadySince = isSteady ? steadySince ?? seen : nil
        if let steadySince, seen - steadySince >= hold { healthySince = now }
    }
}
