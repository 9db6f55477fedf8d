import ApusPrimitives

/// How long an endpoint takes to answer: rises at once to each slower answer, and falls slowly with the faster ones that
/// follow, or with time alone, so that an endpoint that was slow is tried again.
///
/// A peak-sensitive moving average as in Finagle's `P2CPeakEwma`, where older answers count half as much after each half-life.
struct PeakLatency: Sendable {
    static let halfLife = Duration.seconds(7)
    /// What a failure counts at least: an error that comes at once is no fast answer.
    static let leastOfFailure = Duration.seconds(1)

    private var peak = 0.0
    private var since = MonotonicTime.zero

    /// 0 before the first answer.
    func seconds(at now: MonotonicTime) -> Double {
        peak == 0 ? 0 : peak * Self.share(left: now - since)
    }

    mutating func observe(_ latency: Duration, at now: MonotonicTime) {
        let new = max(latency.seconds, 1e-9)
        let share = Self.share(left: now - since)
        peak = new >= peak * share ? new : peak * share + new * (1 - share)
        since = now
    }

    /// How long it took does not matter: a response may have broken off in its last minute.
    mutating func failed(at now: MonotonicTime) {
        observe(max(.seconds(seconds(at: now)), Self.leastOfFailure), at: now)
    }

    /// 2 to the power of minus the half-lives, straight between the whole ones.
    private static func share(left elapsed: Duration) -> Double {
        let halvings = min(max(elapsed.seconds / halfLife.seconds, 0), 60)
        let whole = halvings.rounded(.down)
        return (1 - (halvings - whole) / 2) / Double(1 << Int(whole))
    }
}
