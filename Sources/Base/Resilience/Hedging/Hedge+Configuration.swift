extension Hedge {
    /// The settings of a hedge. Values out of range are clamped by the initializer, but rejected when decoding.
    public struct Configuration: Hashable, Sendable {
        public let delay: Delay
        /// The maximum number of calls besides the first: 1 to 10. The calls start `delay` apart.
        public let maxExtraCalls: Int
        /// The maximum number of extra calls, as a share of the original calls: 0.001 to 1.
        public let budget: Double
        /// The maximum number of extra calls that can be saved up from unused `budget` for a burst: 1 to 10,000.
        public let burst: Int
        /// The number of latency samples that a `.quantile` delay needs before hedging starts: 1 to 1,000.
        public let minimumSamples: Int
        /// The lower bound of the delay, whatever the quantile: 0 to 1 h.
        public let minimumDelay: Duration

        /// How long to wait for a call before starting another.
        public enum Delay: Hashable, Sendable {
            /// A fixed delay: 0 to 1 h.
            case fixed(Duration)
            /// This quantile of the recent latencies: 0.5 to 0.9999.
            case quantile(Double)
        }

        public init(
            delay: Delay = .quantile(0.95), maxExtraCalls: Int = 1, budget: Double = 0.05, burst: Int = 10,
            minimumSamples: Int = 100, minimumDelay: Duration = .milliseconds(1)
        ) {
            self.delay =
                switch delay {
                case .fixed(let duration): .fixed(min(max(duration, .zero), Self.delays.upperBound))
                case .quantile(let rank): .quantile(rank.clamped(to: Self.ranks))
                }
            self.maxExtraCalls = min(max(maxExtraCalls, Self.extraCalls.lowerBound), Self.extraCalls.upperBound)
            self.budget = budget.clamped(to: Self.budgets)
            self.burst = min(max(burst, Self.bursts.lowerBound), Self.bursts.upperBound)
            self.minimumSamples = min(max(minimumSamples, Self.samples.lowerBound), Self.samples.upperBound)
            self.minimumDelay = min(max(minimumDelay, .zero), Self.delays.upperBound)
        }

        private static let delays = Duration.zero...Duration.seconds(3_600)
        private static let ranks = 0.5...0.9999
        private static let extraCalls = 1...10
        private static let budgets = 0.001...1
        private static let bursts = 1...10_000
        private static let samples = 1...1_000
    }
}

/// Decodes `delay` from either `delayMilliseconds` or `delayQuantile`, and rejects input that has both.
extension Hedge.Configuration: Codable {
    enum CodingKeys: String, CodingKey, CaseIterable {
        case delayMilliseconds, delayQuantile, maxExtraCalls, budget, burst, minimumSamples, minimumDelayMilliseconds
    }

    public init(from decoder: any Decoder) throws {
        let standard = Self()
        let fields = try StrictFields<CodingKeys>(decoder)
        let delay: Delay
        if fields.has(.delayMilliseconds) {
            guard !fields.has(.delayQuantile) else {
                throw fields.error(.delayQuantile, "possible together with delayMilliseconds")
            }
            delay = .fixed(try fields.milliseconds(.delayMilliseconds, in: Self.delays, default: .zero))
        } else if fields.has(.delayQuantile) {
            delay = .quantile(try fields.number(.delayQuantile, in: Self.ranks, default: 0.95))
        } else {
            delay = standard.delay
        }
        self.init(
            delay: delay,
            maxExtraCalls: try fields.integer(
                .maxExtraCalls, in: Self.extraCalls, default: standard.maxExtraCalls),
            budget: try fields.number(.budget, in: Self.budgets, default: standard.budget),
            burst: try fields.integer(.burst, in: Self.bursts, default: standard.burst),
            minimumSamples: try fields.integer(.minimumSamples, in: Self.samples, default: standard.minimumSamples),
            minimumDelay: try fields.milliseconds(
                .minimumDelayMilliseconds, in: Self.delays, default: standard.minimumDelay))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        switch delay {
        case .fixed(let duration): try container.encode(milliseconds: duration, forKey: .delayMilliseconds)
        case .quantile(let rank): try container.encode(rank, forKey: .delayQuantile)
        }
        try container.encode(maxExtraCalls, forKey: .maxExtraCalls)
        try container.encode(budget, forKey: .budget)
        try container.encode(burst, forKey: .burst)
        try container.encode(minimumSamples, forKey: .minimumSamples)
        try container.encode(milliseconds: minimumDelay, forKey: .minimumDelayMilliseconds)
    }
}
