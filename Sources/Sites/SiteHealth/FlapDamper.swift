import ApusPrimitives

/// Hysteresis: after a failure, the subject must be stable for a hold time, which doubles with each repeated failure.
struct FlapDamper: Sendable {
    /// When the subject began to count as healthy; nil while it counts as failed.
    private var inSince: MonotonicTime?
    private var steadySince: MonotonicTime?
    /// Nil before the first failure, so that the first observation is trusted immediately.
    private var hold: Duration?

    var isIn: Bool { inSince != nil }
    var isNew: Bool { inSince == nil && hold == nil }

    mutating func fall(at now: MonotonicTime, _ timing: SiteTiming) {
        steadySince = nil
        guard let since = inSince else { return }
        inSince = nil
        hold = now - since < timing.forgiveness ? hold.map { min($0 * 2, timing.maxHold) } ?? timing.hold : timing.hold
    }

    /// `heard` is the time of the latest heartbeat. Heartbeats must span the hold time, so a single one is not enough.
    mutating func observe(_ heard: MonotonicTime, isSteady: Bool, at now: MonotonicTime) {
        guard inSince == nil else { return }
        guard let hold else { return inSince = now }
        steadySince = isSteady ? steadySince ?? heard : nil
        if let steadySince, heard - steadySince >= hold { inSince = now }
    }
}
