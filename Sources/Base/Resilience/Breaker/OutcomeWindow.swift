import ApusPrimitives

/// The recent outcomes of a closed breaker's calls: either a fixed number of calls, or the calls of a period.
struct OutcomeWindow: Sendable {
    // Exactly one of these two is set. They are not an enum, whose payload would be copied on each mutation.
    private var byCalls: CallWindow?
    private var byTime: TimeWindow<CircuitBreaker.Counts>?

    init(_ window: CircuitBreaker.Window) {
        switch window {
        case .calls(let capacity): byCalls = CallWindow(capacity: capacity)
        case .time(let length, let buckets): byTime = TimeWindow(length, buckets: buckets)
        }
    }

    /// The counts as of the last `append`. Unlike `counts(at:)`, they include calls that have expired since then.
    var counts: CircuitBreaker.Counts { byCalls?.counts ?? byTime?.total ?? .zero }

    func counts(at now: MonotonicTime) -> CircuitBreaker.Counts {
        byCalls?.counts ?? byTime?.total(at: now) ?? .zero
    }

    mutating func append(failed: Bool, slow: Bool, at now: MonotonicTime) {
        byCalls?.append(failed: failed, slow: slow)
        byTime?.add(CircuitBreaker.Counts(calls: 1, failures: failed ? 1 : 0, slow: slow ? 1 : 0), at: now)
    }

    mutating func removeAll() {
        byCalls?.removeAll()
        byTime?.removeAll()
    }

    func converted(to window: CircuitBreaker.Window, at now: MonotonicTime) -> OutcomeWindow {
        var other = OutcomeWindow(window)
        switch window {
        case .calls(let capacity):
            if let byCalls { other.byCalls = byCalls.resized(to: capacity) }
            // `byTime` does not record the order of calls, so `lastCalls` assumes that failures were evenly spread.
            if let byTime { other.byCalls = Self.lastCalls(capacity, of: byTime, at: now) }
        case .time(let length, let buckets):
            // `byCalls` stores no times, so treat all its calls as having ended at `now`.
            if let byCalls { other.byTime?.add(byCalls.counts, at: now) }
            if let byTime { other.byTime = byTime.resized(to: length, buckets: buckets, at: now) }
        }
        return other
    }

    private static func lastCalls(
        _ capacity: Int, of window: TimeWindow<CircuitBreaker.Counts>, at now: MonotonicTime
    ) -> CallWindow {
        var result = CallWindow(capacity: capacity)
        var surplus = window.total(at: now).calls - capacity
        for (_, counts) in window.contents(at: now) {
            for call in max(min(surplus, counts.calls), 0)..<counts.calls {
                result.append(
                    failed: (call + 1) * counts.failures / counts.calls > call * counts.failures / counts.calls,
                    slow: (call + 1) * counts.slow / counts.calls > call * counts.slow / counts.calls)
            }
            surplus -= counts.calls
        }
        return result
    }
}
