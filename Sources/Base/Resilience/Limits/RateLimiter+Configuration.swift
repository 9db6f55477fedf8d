extension RateLimiter {
    /// How calls are counted.
    public enum Algorithm: String, Hashable, Sendable, Codable, CaseIterable {
        /// A bucket of `burst` tokens that refills evenly, with `permits` in each period.
        case tokenBucket
        /// The generic cell rate algorithm. It behaves like the token bucket, but stores only one timestamp as state.
        case gcra
        /// At most `permits` in any interval of length `per`, with no additional burst.
        case slidingWindow
    }

    /// The rate and burst of a limiter. The initializer clamps a value that is out of range.
    public struct Configuration: Hashable, Sendable {
        public let algorithm: Algorithm
        /// The number of permits per period: 1 to 1,000,000,000.
        public let permits: Int
        /// The period: 1 ms to 366 days.
        public let per: Duration
        /// The maximum burst: 1 to 1,000,000,000 permits, or nil to use `permits`. A sliding window ignores this value.
        public let burst: Int?
        /// The longest time that a call may wait for its permits: 0 to 1 day. With zero, calls never wait.
        public let maxWait: Duration

        public init(
            algorithm: Algorithm = .tokenBucket, permits: Int, per: Duration = .seconds(1), burst: Int? = nil,
            maxWait: Duration = .zero
        ) {
            self.algorithm = algorithm
            self.permits = permits.clamped(to: Self.permitRange)
            self.per = min(max(per, Self.shortestPeriod), Self.longestPeriod)
            self.burst = algorithm == .slidingWindow ? nil : burst?.clamped(to: Self.permitRange)
            self.maxWait = min(max(maxWait, .zero), Self.longestWait)
        }

        /// The burst, with its default applied.
        package var effectiveBurst: Int { burst ?? permits }

        static let permitRange = 1...1_000_000_000
        static let shortestPeriod = Duration.milliseconds(1)
        static let longestPeriod = Duration.seconds(366 * 86_400)
        static let longestWait = Duration.seconds(86_400)
    }
}

extension RateLimiter.Configuration: Codable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case algorithm, permits, burst
        case per = "perMilliseconds"
        case maxWait = "maxWaitMilliseconds"
    }

    /// Decodes the settings. `permits` is required, and other missing members get their default values.
    public init(from decoder: any Decoder) throws {
        let fields = try StrictFields<CodingKeys>(decoder)
        guard fields.has(.permits) else { throw DecodingError.missing(CodingKeys.permits, in: decoder) }
        let algorithm = try fields.choice(.algorithm, default: RateLimiter.Algorithm.tokenBucket)
        if algorithm == .slidingWindow, fields.has(.burst) {
            throw fields.error(.burst, "allowed with a sliding window, which has no burst")
        }
        let permits = try fields.integer(.permits, in: Self.permitRange, default: 1)
        self.init(
            algorithm: algorithm, permits: permits,
            per: try fields.milliseconds(
                .per, in: Self.shortestPeriod...Self.longestPeriod, default: .seconds(1)),
            burst: fields.has(.burst) ? try fields.integer(.burst, in: Self.permitRange, default: permits) : nil,
            maxWait: try fields.milliseconds(.maxWait, in: .zero...Self.longestWait, default: .zero))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(algorithm, forKey: .algorithm)
        try container.encode(permits, forKey: .permits)
        try container.encode(milliseconds: per, forKey: .per)
        try container.encodeIfPresent(burst, forKey: .burst)
        try container.encode(milliseconds: maxWait, forKey: .maxWait)
    }
}
