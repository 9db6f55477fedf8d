import ApusPrimitives

/// Hysteresis: what has fallen comes back only after it has held steady, and must hold longer after each fall.
struct FlapDamper: Sendable {
    /// Nil while it is out.
    private var inSince: MonotonicTime?
    private var steadySince: MonotonicTime?
    /// Nil before the first fall: what is seen for the first time is believed at once.
    private var hold: Duration?

    var isIn: Bool { inSince != nil }
    var isNew: Bool { inSince == nil && hold == nil }

    mutating func fall(at now: MonotonicTime, _ timing: SiteTiming) {
        steadySince = nil
        guard let since = inSince else { return }
        inSince = nil
        hold = now - since < timing.forgiveness ? hold.map { min($0 * 2, timing.maxHold) } ?? timing.hold : timing.hold
    }

    /// - Parameter heard: the latest sign of life. The signs must span the hold; one alone never does.
    mutating func observe(_ heard: MonotonicTime, isSteady: Bool, at now: MonotonicTime) {
        guard inSince == nil else { return }
        guard let hold else { return inSince = now }
        steadySince = isSteady ? steadySince ?? heard : nil
        if let steadySince, heard - steadySince >= hold { inSince = now }
    }
}
