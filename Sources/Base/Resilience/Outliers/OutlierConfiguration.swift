/// When and for how long a host is ejected. The initializer clamps a value that is out of range; decoding rejects it.
public struct OutlierConfiguration: Hashable, Sendable {
    /// The number of consecutive failures that ejects a host: 1 to 1,000,000.
    public let consecutiveFailures: Int
    /// How often the success rates of the hosts are compared: 100 ms to an hour.
    public let interval: Duration
    /// The minimum number of hosts for comparing success rates: 3 to 1,000. With the default `successRateFactor`, the
    /// comparison cannot eject any host unless at least five hosts are compared.
    public let successRateMinimumHosts: Int
    /// The number of calls that a host needs in an `interval` for its success rate to be compared: 1 to 1,000,000.
    public let successRateMinimumCalls: Int
    /// A host is ejected if its success rate is this many standard deviations below the mean: 0 to 100.
    public let successRateFactor: Double
    /// The least amount by which a host's success rate must be below the mean for an ejection: 0 to 1. Without it, a
    /// tiny difference among nearly perfect hosts would be many standard deviations, and would eject a good host.
    public let successRateMargin: Double
    /// The length of the first ejection: 1 ms to an hour. A later ejection lasts this long times the host's ejection
    /// count. That count drops by one for each `interval` that the host stays healthy.
    public let baseEjection: Duration
    /// The longest ejection: `baseEjection` to a day.
    public let maxEjection: Duration
    /// The largest share of hosts that can be ejected for returning errors: 0 to 1. Even a share of 0 allows one host
    /// to be ejected, unless it is the only host. The share does not limit the ejection of unreachable hosts.
    public let maxEjectedShare: Double
    /// How long a returning host takes to reach its full weight: 0 to an hour.
    public let slowStart: Duration

    static let counts = 1...1_000_000
    static let hosts = 3...1_000
    static let factors = 0.0...100.0
    static let shares = 0.0...1.0
    static let intervals: ClosedRange<Duration> = .milliseconds(100) ... .seconds(3_600)
    static let bases: ClosedRange<Duration> = .milliseconds(1) ... .seconds(3_600)
    static let longest = Duration.seconds(86_400)
    static let starts: ClosedRange<Duration> = .zero ... .seconds(3_600)

    public init(
        consecutiveFailures: Int = 5, interval: Duration = .seconds(10), successRateMinimumHosts: Int = 5,
        successRateMinimumCalls: Int = 100, successRateFactor: Double = 1.9, successRateMargin: Double = 0.05,
        baseEjection: Duration = .seconds(1), maxEjection: Duration = .seconds(30), maxEjectedShare: Double = 0.5,
        slowStart: Duration = .seconds(10)
    ) {
        self.consecutiveFailures = consecutiveFailures.clamped(to: Self.counts)
        self.interval = interval.clamped(to: Self.intervals)
        self.successRateMinimumHosts = successRateMinimumHosts.clamped(to: Self.hosts)
        self.successRateMinimumCalls = successRateMinimumCalls.clamped(to: Self.counts)
        self.successRateFactor = successRateFactor.clamped(to: Self.factors)
        self.successRateMargin = successRateMargin.clamped(to: Self.shares)
        self.baseEjection = baseEjection.clamped(to: Self.bases)
        self.maxEjection = maxEjection.clamped(to: self.baseEjection...Self.longest)
        self.maxEjectedShare = maxEjectedShare.clamped(to: Self.shares)
        self.slowStart = slowStart.clamped(to: Self.starts)
    }
}

extension OutlierConfiguration: Codable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case consecutiveFailures, intervalMilliseconds, successRateMinimumHosts, successRateMinimumCalls
        case successRateFactor, successRateMargin, baseEjectionMilliseconds, maxEjectionMilliseconds, maxEjectedShare
        case slowStartMilliseconds
    }

    /// Decodes the settings, with durations in whole milliseconds and defaults for missing members.
    ///
    /// - Throws: `DecodingError` if a value is outside its allowed range. The message names the field.
    public init(from decoder: any Decoder) throws {
        let fields = try StrictFields(decoder, keyedBy: CodingKeys.self)
        let standard = Self()
        let base = try fields.milliseconds(.baseEjectionMilliseconds, in: Self.bases, default: standard.baseEjection)
        self.init(
            consecutiveFailures: try fields.integer(
                .consecutiveFailures, in: Self.counts, default: standard.consecutiveFailures),
            interval: try fields.milliseconds(.intervalMilliseconds, in: Self.intervals, default: standard.interval),
            successRateMinimumHosts: try fields.integer(
                .successRateMinimumHosts, in: Self.hosts, default: standard.successRateMinimumHosts),
            successRateMinimumCalls: try fields.integer(
                .successRateMinimumCalls, in: Self.counts, default: standard.successRateMinimumCalls),
            successRateFactor: try fields.number(
                .successRateFactor, in: Self.factors, default: standard.successRateFactor),
            successRateMargin: try fields.number(
                .successRateMargin, in: Self.shares, default: standard.successRateMargin),
            baseEjection: base,
            maxEjection: try fields.milliseconds(
                .maxEjectionMilliseconds, in: base...Self.longest, default: max(standard.maxEjection, base)),
            maxEjectedShare: try fields.number(.maxEjectedShare, in: Self.shares, default: standard.maxEjectedShare),
            slowStart: try fields.milliseconds(.slowStartMilliseconds, in: Self.starts, default: standard.slowStart))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(consecutiveFailures, forKey: .consecutiveFailures)
        try container.encode(milliseconds: interval, forKey: .intervalMilliseconds)
        try container.encode(successRateMinimumHosts, forKey: .successRateMinimumHosts)
        try container.encode(successRateMinimumCalls, forKey: .successRateMinimumCalls)
        try container.encode(successRateFactor, forKey: .successRateFactor)
        try container.encode(successRateMargin, forKey: .successRateMargin)
        try container.encode(milliseconds: baseEjection, forKey: .baseEjectionMilliseconds)
        try container.encode(milliseconds: maxEjection, forKey: .maxEjectionMilliseconds)
        try container.encode(maxEjectedShare, forKey: .maxEjectedShare)
        try container.encode(milliseconds: slowStart, forKey: .slowStartMilliseconds)
    }
}
