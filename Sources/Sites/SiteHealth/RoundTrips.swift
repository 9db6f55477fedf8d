import ApusPrimitives

/// The recent round trips from this process to one endpoint.
struct RoundTrips: Sendable {
    private static let maxSamples = 15

    private var samples: [(time: Duration, clockOffset: Duration)] = []
    /// The send time of the latest successful probe.
    private(set) var lastSuccess = MonotonicTime(nanoseconds: .min)
    /// The 33rd percentile. Retransmissions would pull a mean far above the link's delay.
    private(set) var latency = Duration.zero
    /// The offset measured by the fastest sample, whose error is the smallest (as in RFC 5905, section 10).
    private(set) var clockOffset = Duration.zero

    mutating func add(asked: MonotonicTime, answered: MonotonicTime, clockOffset: Duration) {
        lastSuccess = max(lastSuccess, asked)
        samples = samples.suffix(Self.maxSamples - 1) + [(answered - asked, clockOffset)]
        let sorted = samples.sorted { $0.time < $1.time }
        (latency, self.clockOffset) = (sorted[sorted.count / 3].time, sorted[0].clockOffset)
    }
}
