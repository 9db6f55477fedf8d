public import ApusPrimitives

/// Sends an extra call when the first is unusually slow, and takes the first response.
///
/// These are the hedged requests of J. Dean and L. Barroso, "The Tail at Scale" (CACM 56, 2013). Hedging after the 95th
/// percentile of latency adds about 5 % of load, and a budget caps the extra load even when every call is slow. Use
/// hedging only for idempotent calls. This type only decides; `Locked<Hedge>.run` makes the calls.
public struct Hedge: Sendable {
    /// When `latencies` holds this many samples, all of its counts are halved, so that old samples lose weight.
    private static let memory = 2_000
    /// The cached latency quantile is recomputed every time that this many samples have been added.
    private static let lookup = 32
    private static let oneCall = 1_000_000

    /// The name that identifies this hedge in metrics and messages.
    public let name: String
    public private(set) var configuration: Configuration
    /// The number of original calls so far.
    public private(set) var calls = 0
    /// The number of extra calls so far, which never exceeds `configuration.budget` times `calls`.
    public private(set) var extraCalls = 0
    /// The number of calls in which an extra call responded first.
    public private(set) var wins = 0

    private var latencies = LatencyHistogram()
    /// The latency at the configured quantile, which is used as the hedging delay; nil until there are enough samples.
    private var quantile: Duration?
    /// The budget left for extra calls. It is a fixed-point number, in millionths of a call, to avoid rounding errors.
    private var credit = 0

    public init(_ name: String = "hedge", configuration: Configuration = Configuration()) {
        self.name = name
        self.configuration = configuration
    }

    /// The current delay before an extra call; nil while there are too few samples.
    public var delay: Duration? {
        switch configuration.delay {
        case .fixed(let duration): max(duration, configuration.minimumDelay)
        case .quantile: quantile.map { max($0, configuration.minimumDelay) }
        }
    }

    /// Records the start of a call, which adds a little to the budget for duplicate (hedged) calls.
    ///
    /// - Returns: the delay after which to call `startExtraCall`; nil if the call is not to be hedged.
    public mutating func begin() -> Duration? {
        calls += 1
        credit = min(credit + share, configuration.burst * Self.oneCall)
        return delay
    }

    /// Returns whether an extra (hedging) call may start, and if so charges it to the budget.
    ///
    /// - Parameter extra: 1 for the first extra call that duplicates an original call, 2 for the second, and so on.
    public mutating func startExtraCall(_ extra: Int = 1) -> Bool {
        guard extra <= configuration.maxExtraCalls, credit >= Self.oneCall else { return false }
        credit -= Self.oneCall
        extraCalls += 1
        return true
    }

    /// Records how long the first call took to succeed, or how long it ran until an extra call overtook it.
    ///
    /// An overtaken call never reports its true latency. Leaving such slow calls out would make the hedging delay too
    /// short, so their running time is recorded instead. That is accurate enough, because the delay is a quantile: it
    /// depends on how many calls are slower than the delay, not on how much slower they are.
    public mutating func recordFirstCall(_ latency: Duration, wasOvertaken: Bool = false) {
        if wasOvertaken { wins += 1 }
        latencies.record(latency)
        if latencies.count >= Self.memory { latencies.fade() }
        if quantile == nil || latencies.count % Self.lookup == 0 { updateQuantile() }
    }

    /// Replaces the settings, but keeps the recorded latencies and the remaining budget.
    public mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        self.configuration = configuration
        credit = min(credit, configuration.burst * Self.oneCall)
        updateQuantile()
    }

    private mutating func updateQuantile() {
        guard case .quantile(let rank) = configuration.delay, latencies.count >= configuration.minimumSamples else {
            return
        }
        quantile = latencies.quantile(rank)
    }

    private var share: Int { Int((configuration.budget * Double(Self.oneCall)).rounded()) }
}
