import ApusPrimitives

struct HostHealth: Sendable {
    enum Phase: Sendable {
        /// The host receives calls. It is ejected after consecutive failures, or if it fails far more than other hosts.
        case healthy
        /// The host receives no calls until the given time, when it becomes `returning`.
        case ejected(until: MonotonicTime)
        /// The host receives one trial call (probe) at a time. A success makes it healthy, and a failure ejects it.
        case returning(probe: Probe?)
    }

    struct Probe: Sendable {
        let id: UInt64
        let started: MonotonicTime
    }

    /// The share of its usual traffic that a host gets when it returns from an ejection. The share then rises to 1.
    static let minWeight = 0.1

    private(set) var phase = Phase.healthy
    /// Incremented at each ejection. The result of a call is ignored if this number changed while the call ran.
    private(set) var period: UInt64 = 0
    /// The number of recent ejections. Each one makes the next ejection longer by `baseEjection`. The count drops by 1
    /// whenever the host is healthy at the end of an `OutlierConfiguration.interval`.
    private(set) var ejections = 0
    private(set) var consecutiveFailures = 0
    /// The time at which the host's traffic began to ramp up after an ejection; nil once it gets its full share.
    private(set) var backSince: MonotonicTime?
    private(set) var calls = 0
    private(set) var successes = 0
    private var nextProbe: UInt64 = 0

    var isSettled: Bool {
        if case .healthy = phase { backSince == nil } else { false }
    }

    func isEjected(at now: MonotonicTime) -> Bool {
        if case .ejected(let until) = phase { now < until } else { false }
    }

    func weight(at now: MonotonicTime, _ settings: OutlierConfiguration) -> Double {
        switch phase {
        case .healthy:
            guard let backSince, settings.slowStart > .zero else { return 1 }
            return min(max((now - backSince).seconds / settings.slowStart.seconds, Self.minWeight), 1)
        case .ejected(let until): return now < until ? 0 : 1
        case .returning(let probe): return isLost(probe, at: now, settings) ? 1 : 0
        }
    }

    mutating func began(at now: MonotonicTime, _ settings: OutlierConfiguration) -> OutlierPermit {
        switch phase {
        case .healthy: return OutlierPermit(period: period, probe: nil)
        case .ejected(let until) where now < until: return OutlierPermit(period: period, probe: nil)
        case .returning(let probe) where !isLost(probe, at: now, settings):
            return OutlierPermit(period: period, probe: nil)
        case .ejected, .returning:
            nextProbe += 1
            phase = .returning(probe: Probe(id: nextProbe, started: now))
            return OutlierPermit(period: period, probe: nextProbe)
        }
    }

    mutating func succeeded(_ permit: OutlierPermit, at now: MonotonicTime, _ settings: OutlierConfiguration) {
        switch phase {
        case .healthy where permit.period == period:
            consecutiveFailures = 0
            calls += 1
            successes += 1
            if let since = backSince, now - since >= settings.slowStart { backSince = nil }
        case .returning(let probe) where isProbe(permit, probe): comeBack(at: now, settings)
        default: break  // Only a probe can bring a host back, not a call from before or during its ejection.
        }
    }

    /// Records a failed call, and returns the reason to eject the host, or nil if it should stay in service.
    mutating func failed(_ permit: OutlierPermit, _ settings: OutlierConfiguration) -> EjectionReason? {
        switch phase {
        case .healthy where permit.period == period:
            calls += 1
            consecutiveFailures = min(consecutiveFailures + 1, settings.consecutiveFailures)
            return consecutiveFailures == settings.consecutiveFailures ? .failuresInARow(consecutiveFailures) : nil
        case .returning(let probe) where isProbe(permit, probe): return .probe
        default: return nil
        }
    }

    /// Ends a call whose outcome is ignored. If it was the trial call after an ejection, a new trial call may start.
    mutating func ended(_ permit: OutlierPermit) {
        if case .returning(let probe) = phase, isProbe(permit, probe) { phase = .returning(probe: nil) }
    }

    mutating func eject(at now: MonotonicTime, _ settings: OutlierConfiguration) -> MonotonicTime {
        ejections += 1
        period += 1
        consecutiveFailures = 0
        backSince = nil
        let time = min(settings.baseEjection * min(ejections, 1_000_000), settings.maxEjection)
        phase = .ejected(until: now + time)
        return now + time
    }

    /// Called when a failing host is not ejected, because too few hosts would remain. If the host was on trial after an
    /// earlier ejection (`returning`), this puts it back in service, one failure short of the next ejection.
    mutating func spared(at now: MonotonicTime, _ settings: OutlierConfiguration) {
        guard case .returning = phase else { return }
        comeBack(at: now, settings)
        consecutiveFailures = settings.consecutiveFailures - 1
    }

    /// Resets the call counters at the end of an interval. If the host is healthy, also lowers its number of ejections
    /// by `count`, the number of intervals that have passed.
    mutating func intervalsEnded(_ count: Int64, at now: MonotonicTime, _ settings: OutlierConfiguration) {
        calls = 0
        successes = 0
        if let backSince, now - backSince >= settings.slowStart { self.backSince = nil }
        if case .healthy = phase { ejections = Int(max(Int64(ejections) - count, 0)) }
    }

    /// Caps the count of consecutive failures and the remaining ejection time at what the new settings allow.
    mutating func limit(at now: MonotonicTime, _ settings: OutlierConfiguration) {
        consecutiveFailures = min(consecutiveFailures, settings.consecutiveFailures - 1)
        if case .ejected(let until) = phase { phase = .ejected(until: min(until, now + settings.maxEjection)) }
    }

    private mutating func comeBack(at now: MonotonicTime, _ settings: OutlierConfiguration) {
        phase = .healthy
        consecutiveFailures = 0
        backSince = settings.slowStart > .zero ? now : nil
    }

    private func isProbe(_ permit: OutlierPermit, _ probe: Probe?) -> Bool {
        permit.period == period && probe != nil && permit.probe == probe?.id
    }

    /// Returns true if there is no `probe`, or if it has run so long that its outcome is presumed lost.
    private func isLost(_ probe: Probe?, at now: MonotonicTime, _ settings: OutlierConfiguration) -> Bool {
        probe.map { now - $0.started >= settings.maxEjection } ?? true
    }
}
