extension ResiliencePolicy {
    /// The settings of a policy's parts, such as its rate limit, retries and breaker. A part that is nil is disabled.
    ///
    /// In JSON, a missing key keeps its value from `Configuration.standard`, `false` disables the feature, and `true`
    /// enables it with its defaults. An object enables it too, with defaults for the members that it omits:
    ///
    /// ```json
    /// {"deadlineMilliseconds": 2000, "retry": {"maxAttempts": 2}, "breaker": false}
    /// ```
    public struct Configuration: Hashable, Sendable {
        /// The time limit of a call, including waits and retries: 1 ms to a year. A caller's earlier deadline wins.
        public var deadline: Duration?
        public var rateLimit: RateLimiter.Configuration?
        public var loadShedding: ConcurrencyLimit.Configuration?
        public var bulkhead: Bulkhead.Configuration?
        public var retry: RetryPolicy?
        /// The budget shared by all retries; it has no effect without `retry`.
        public var retryBudget: RetryBudget.Configuration?
        public var hedge: Hedge.Configuration?
        public var breaker: CircuitBreaker.Configuration?
        /// The adaptive breaker, which is checked before `breaker`. One of the two breakers is usually enough.
        public var adaptiveBreaker: AdaptiveBreaker.Configuration?
        /// How long one attempt may take, 1 ms to a year.
        public var attemptTimeout: Duration?

        /// Creates a configuration in which only the given parts are enabled.
        public init(
            deadline: Duration? = nil, rateLimit: RateLimiter.Configuration? = nil,
            loadShedding: ConcurrencyLimit.Configuration? = nil, bulkhead: Bulkhead.Configuration? = nil,
            retry: RetryPolicy? = nil, retryBudget: RetryBudget.Configuration? = nil,
            hedge: Hedge.Configuration? = nil, breaker: CircuitBreaker.Configuration? = nil,
            adaptiveBreaker: AdaptiveBreaker.Configuration? = nil, attemptTimeout: Duration? = nil
        ) {
            self.deadline = deadline
            self.rateLimit = rateLimit
            self.loadShedding = loadShedding
            self.bulkhead = bulkhead
            self.retry = retry
            self.retryBudget = retryBudget
            self.hedge = hedge
            self.breaker = breaker
            self.adaptiveBreaker = adaptiveBreaker
            self.attemptTimeout = attemptTimeout
        }

        /// The recommended policy for calls to another service: a 10 s deadline, a 4 s attempt timeout, load shedding,
        /// a bulkhead, three attempts within a budget, and a breaker.
        ///
        /// It has no rate limit, because only the callee's owner knows a suitable rate. It does not hedge, because that
        /// adds load, and it has no adaptive breaker, because one breaker is enough.
        public static let standard = Configuration(
            deadline: .seconds(10), loadShedding: ConcurrencyLimit.Configuration(),
            bulkhead: Bulkhead.Configuration(), retry: standardRetry, retryBudget: RetryBudget.Configuration(),
            breaker: CircuitBreaker.Configuration(), attemptTimeout: .seconds(4))

        /// A configuration with every feature disabled, under which a call runs once and without limits.
        public static let off = Configuration()

        static let standardRetry = RetryPolicy(baseDelay: .milliseconds(100), maxDelay: .seconds(2), jitter: .full)
        static let durations: ClosedRange<Duration> = .milliseconds(1) ... .seconds(31_536_000)
    }
}

extension ResiliencePolicy.Configuration: Codable {
    enum CodingKeys: String, CodingKey, CaseIterable {
        case deadlineMilliseconds, rateLimit, loadShedding, bulkhead, retry, retryBudget, hedge, breaker
        case adaptiveBreaker, attemptTimeoutMilliseconds
    }

    /// - Throws: a `DecodingError` that names the setting, its value and the valid values.
    public init(from decoder: any Decoder) throws {
        let standard = Self.standard
        let fields = try StrictFields<CodingKeys>(decoder)
        deadline = try fields.optionalMilliseconds(
            .deadlineMilliseconds, in: Self.durations, absent: standard.deadline)
        rateLimit = try fields.part(.rateLimit)
        loadShedding = try fields.part(
            .loadShedding, standard: ConcurrencyLimit.Configuration(), absent: standard.loadShedding)
        bulkhead = try fields.part(.bulkhead, standard: Bulkhead.Configuration(), absent: standard.bulkhead)
        retry = try fields.part(.retry, standard: StandardRetry(), absent: StandardRetry())?.policy
        retryBudget = try fields.part(
            .retryBudget, standard: RetryBudget.Configuration(), absent: standard.retryBudget)
        hedge = try fields.part(.hedge, standard: Hedge.Configuration(), absent: standard.hedge)
        breaker = try fields.part(.breaker, standard: CircuitBreaker.Configuration(), absent: standard.breaker)
        adaptiveBreaker = try fields.part(
            .adaptiveBreaker, standard: AdaptiveBreaker.Configuration(), absent: standard.adaptiveBreaker)
        attemptTimeout = try fields.optionalMilliseconds(
            .attemptTimeoutMilliseconds, in: Self.durations, absent: standard.attemptTimeout)
    }

    /// Decodes a `RetryPolicy` whose missing members come from `standardRetry`, not from `RetryPolicy`'s own defaults.
    private struct StandardRetry: Decodable {
        var policy = ResiliencePolicy.Configuration.standardRetry

        init() {}

        init(from decoder: any Decoder) throws {
            policy = try RetryPolicy(from: decoder, standard: policy)
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(optionalMilliseconds: deadline, forKey: .deadlineMilliseconds)
        try container.encode(part: rateLimit, forKey: .rateLimit)
        try container.encode(part: loadShedding, forKey: .loadShedding)
        try container.encode(part: bulkhead, forKey: .bulkhead)
        try container.encode(part: retry, forKey: .retry)
        try container.encode(part: retryBudget, forKey: .retryBudget)
        try container.encode(part: hedge, forKey: .hedge)
        try container.encode(part: breaker, forKey: .breaker)
        try container.encode(part: adaptiveBreaker, forKey: .adaptiveBreaker)
        try container.encode(optionalMilliseconds: attemptTimeout, forKey: .attemptTimeoutMilliseconds)
    }
}
