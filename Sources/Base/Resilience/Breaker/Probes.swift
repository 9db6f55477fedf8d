import ApusPrimitives

/// The trial calls of a half-open breaker, and their outcomes.
struct Probes: Sendable {
    enum Finding {
        case undecided, healthy
        case failing(CircuitBreaker.Verdict)
    }

    private struct Probe: Sendable {
        let id: UInt64
        let started: MonotonicTime
    }

    /// The maximum number of probes to evaluate before the breaker closes or reopens.
    var limit: Int
    /// How long a probe may run before another call can replace it. Otherwise a probe that never reports its outcome
    /// would keep the breaker half-open forever.
    var timeout: Duration
    private(set) var ended = CircuitBreaker.Counts.zero
    /// The running probes, oldest first. Their number can exceed `limit` only after `limit` was lowered.
    private var started: [Probe] = []
    /// The IDs of probes that exceeded `timeout` and were replaced; at most `maxOverdue`. Their late outcomes still
    /// count. Otherwise the breaker could never close for a callee that always takes longer than `timeout`.
    private var overdue: [UInt64] = []
    private static let maxOverdue = 1_000
    private var lastID: UInt64 = 0
    static let first: UInt64 = 1

    init(limit: Int, timeout: Duration) {
        self.limit = limit
        self.timeout = timeout
    }

    var running: Int { started.count }

    private var isFull: Bool { ended.calls + started.count >= limit }

    func hasSlot(at now: MonotonicTime) -> Bool {
        !isFull || timeUntilSlot(at: now) == .zero
    }

    /// Returns the time until the oldest running probe exceeds `timeout` and can be replaced; never negative.
    func timeUntilSlot(at now: MonotonicTime) -> Duration {
        guard let oldest = started.first else { return .zero }
        return max(oldest.started + timeout - now, .zero)
    }

    /// Starts a probe and returns its ID, or returns nil if no slot is available. There are `limit` slots. A probe that
    /// is still running after `timeout` gives up its slot to the new probe.
    mutating func start(at now: MonotonicTime) -> UInt64? {
        if isFull {
            guard timeUntilSlot(at: now) == .zero else { return nil }
            // The guard above passed, so the oldest running probe, if there is one, has exceeded `timeout`. Give its
            // slot to the new probe. Keep its ID in `overdue`, so that its late outcome still counts.
            if !started.isEmpty { overdue.append(started.removeFirst().id) }
            if overdue.count > Self.maxOverdue { overdue.removeFirst() }
        }
        lastID += 1
        started.append(Probe(id: lastID, started: now))
        return lastID
    }

    /// Records a probe's outcome. Returns false for an unknown probe, such as one that has already reported.
    mutating func finish(_ id: UInt64, _ outcome: CircuitBreaker.Outcome, slow: Bool) -> Bool {
        if let index = started.firstIndex(where: { $0.id == id }) {
            started.remove(at: index)
        } else if let index = overdue.firstIndex(of: id) {
            overdue.remove(at: index)
        } else {
            return false
        }
        if outcome != .ignored {
            ended += CircuitBreaker.Counts(calls: 1, failures: outcome == .failure ? 1 : 0, slow: slow ? 1 : 0)
        }
        return true
    }

    /// Decides whether the callee has recovered. The result is `.undecided` only while the outcomes of the remaining
    /// probes could still change it.
    func finding(_ settings: CircuitBreaker.Configuration) -> Finding {
        // `all` is the number of probes to evaluate. It exceeds `limit` only if `limit` was lowered while probes ran.
        let all = max(limit, ended.calls)
        if let verdict = settings.verdict(on: ended, of: all) { return .failing(verdict) }
        let missing = all - ended.calls
        let worst = CircuitBreaker.Counts(
            calls: all, failures: ended.failures + missing, slow: ended.slow + missing)
        return settings.verdict(on: worst, of: all) == nil ? .healthy : .undecided
    }
}
