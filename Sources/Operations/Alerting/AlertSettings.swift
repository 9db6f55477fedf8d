public import ApusPromQL
public import ApusResilience

/// The defaults and bounds of an `AlertService`. Times are milliseconds.
public struct AlertSettings: Sendable {
    /// The alerts of one rule; with more, its evaluation fails.
    public static let maxAlertsPerRule = 1_000
    /// Resolved alerts that are remembered.
    public static let maxHistory = 1_000
    /// Silences, those that have ended included; these make room first.
    public static let maxSilences = 1_000
    /// The changes that one alert names.
    public static let maxChanges = 10
    /// Groups whose notices are on their way at a time.
    static let maxDeliveringGroups = 16

    /// Between two evaluations of a group that has no `interval`; above zero.
    public var intervalMilliseconds: Int64 = 15_000
    /// The version of Prometheus whose results the rules give. A console uses that of its telemetry store.
    public var promQLVersion: PromQLVersion = .v2
    /// How long before an alert became active a change still counts as recent.
    public var changeWindowMilliseconds: Int64 = 1_800_000
    /// Where people reach the console, such as `https://console.example.com`: the start of the links in notices.
    public var externalURL = ""
    /// The attempts of one notice. If all fail, it is tried again after the route's `group_interval`.
    public var retry = RetryPolicy(maxAttempts: 4, baseDelay: .seconds(1), maxDelay: .seconds(10))

    public init() {}
}
