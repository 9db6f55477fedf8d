import ApusPrimitives

extension CircuitBreaker {
    /// The sliding window over which a closed breaker computes its rates.
    public enum Window: Hashable, Sendable {
        /// This many of the most recent calls: 1 to 65,536.
        case calls(Int)
        /// The calls that ended within this period: 1 ms to a day. The period is divided into 1 to 1,000 buckets, each
        /// at least 1 ms long, and the calls in a bucket expire together.
        case time(Duration, buckets: Int = 10)

        static let sizes = 1...65_536
        static let lengths: ClosedRange<Duration> = .milliseconds(1) ... .seconds(86_400)

        static func buckets(of length: Duration) -> ClosedRange<Int> {
            1...Int(min(max(length.milliseconds, 1), 1_000))
        }

        var clamped: Window {
            switch self {
            case .calls(let size): return .calls(size.clamped(to: Self.sizes))
            case .time(let length, let buckets):
                let length = length.clamped(to: Self.lengths)
                return .time(length, buckets: buckets.clamped(to: Self.buckets(of: length)))
            }
        }

        /// The largest valid `Configuration.minimumCalls`. A `.calls` window can never count more calls than its size.
        var largestMinimum: Int {
            if case .calls(let size) = self { size } else { Self.sizes.upperBound }
        }
    }

    /// The settings of a breaker. An out-of-range value is clamped by the initializer, but rejected in decoding.
    public struct Configuration: Hashable, Sendable {
        public let window: Window
        /// The number of calls that the window must hold before the breaker can open: 1 to 65,536, and at most the size
        /// of a `.calls` window.
        public let minimumCalls: Int
        /// The failure rate at which the breaker opens: 0.001 to 1.
        public let failureRateThreshold: Double
        /// The latency above which a call counts as slow, whatever its outcome: positive, or nil to ignore latency.
        public let slowCallDuration: Duration?
        /// The rate of slow calls at which the breaker opens: 0.001 to 1.
        public let slowCallRateThreshold: Double
        /// How long an open breaker rejects calls before it admits a trial call (a probe); not negative. It is also how
        /// long a probe may run before another call can replace it.
        public let openFor: Duration
        /// The number of probes that a half-open breaker admits to decide whether to close or reopen: 1 to 1,024.
        public let halfOpenProbes: Int

        static let rates = 0.001...1.0
        static let probes = 1...1_024

        public init(
            window: Window = .calls(100), minimumCalls: Int = 10, failureRateThreshold: Double = 0.5,
            slowCallDuration: Duration? = nil, slowCallRateThreshold: Double = 0.5, openFor: Duration = .seconds(5),
            halfOpenProbes: Int = 3
        ) {
            self.window = window.clamped
            self.minimumCalls = minimumCalls.clamped(to: 1...self.window.largestMinimum)
            self.failureRateThreshold = failureRateThreshold.clamped(to: Self.rates)
            self.slowCallDuration = slowCallDuration.map { max($0, .nanoseconds(1)) }
            self.slowCallRateThreshold = slowCallRateThreshold.clamped(to: Self.rates)
            self.openFor = max(openFor, .zero)
            self.halfOpenProbes = halfOpenProbes.clamped(to: Self.probes)
        }
    }
}

extension CircuitBreaker.Configuration: Codable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case windowCalls, windowMilliseconds, windowBuckets, minimumCalls, failureRateThreshold, slowCallMilliseconds
        case slowCallRateThreshold, openMilliseconds, halfOpenProbes
    }

    /// Decodes the settings, with defaults for missing keys. Durations are in milliseconds, as in `openMilliseconds`.
    /// For the window, give either `windowCalls`, or `windowMilliseconds` with `windowBuckets`.
    ///
    /// - Throws: `DecodingError` if a value is outside its allowed range. The message names the field.
    public init(from decoder: any Decoder) throws {
        let fields = try StrictFields(decoder, keyedBy: CodingKeys.self)
        let standard = Self()
        let window: CircuitBreaker.Window
        if fields.has(.windowMilliseconds) {
            if fields.has(.windowCalls) { throw fields.error(.windowCalls, "used together with windowMilliseconds") }
            let length = try fields.milliseconds(
                .windowMilliseconds, in: CircuitBreaker.Window.lengths, default: .seconds(10))
            let buckets = CircuitBreaker.Window.buckets(of: length)
            window = .time(
                length,
                buckets: try fields.integer(.windowBuckets, in: buckets, default: min(10, buckets.upperBound)))
        } else {
            if fields.has(.windowBuckets) { throw fields.error(.windowBuckets, "used without windowMilliseconds") }
            window = .calls(try fields.integer(.windowCalls, in: CircuitBreaker.Window.sizes, default: 100))
        }
        let slow = try fields.milliseconds(
            .slowCallMilliseconds, in: .milliseconds(1)...StrictFields<CodingKeys>.longest, default: .zero)
        self.init(
            window: window,
            minimumCalls: try fields.integer(
                .minimumCalls, in: 1...window.largestMinimum, default: standard.minimumCalls),
            failureRateThreshold: try fields.number(
                .failureRateThreshold, in: Self.rates, default: standard.failureRateThreshold),
            slowCallDuration: slow == .zero ? nil : slow,
            slowCallRateThreshold: try fields.number(
                .slowCallRateThreshold, in: Self.rates, default: standard.slowCallRateThreshold),
            openFor: try fields.milliseconds(.openMilliseconds, default: standard.openFor),
            halfOpenProbes: try fields.integer(.halfOpenProbes, in: Self.probes, default: standard.halfOpenProbes))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        switch window {
        case .calls(let size): try container.encode(size, forKey: .windowCalls)
        case .time(let length, let buckets):
            try container.encode(milliseconds: length, forKey: .windowMilliseconds)
            try container.encode(buckets, forKey: .windowBuckets)
        }
        try container.encode(minimumCalls, forKey: .minimumCalls)
        try container.encode(failureRateThreshold, forKey: .failureRateThreshold)
        if let slowCallDuration { try container.encode(milliseconds: slowCallDuration, forKey: .slowCallMilliseconds) }
        try container.encode(slowCallRateThreshold, forKey: .slowCallRateThreshold)
        try container.encode(milliseconds: openFor, forKey: .openMilliseconds)
        try container.encode(halfOpenProbes, forKey: .halfOpenProbes)
    }
}
