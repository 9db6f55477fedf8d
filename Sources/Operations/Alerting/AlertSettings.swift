package import ApusPromQL
package import ApusResilience

/// The defaults and bounds of an `AlertService`. Times are milliseconds.
package struct AlertSettings: Sendable {
    /// The most alerts that one rule may have; with more, its evaluation fails.
    package static let maxAlertsPerRule = 1_000
    /// The number of resolved alerts that are kept.
    package static let maxHistory = 1_000
    /// The limit on silences, including expired ones, which are evicted to make room.
    package static let maxSilences = 1_000
    /// The most changes that one alert lists.
    package static let maxChanges = 10
    /// The most groups with notifications in flight at the same time.
    static let maxDeliveringGroups = 16

    /// The evaluation interval of a group without an `interval`; greater than zero.
    package var intervalMilliseconds: Int64 = 15_000
    /// The version of Prometheus whose results the rules give. A console uses that of its telemetry store.
    package var promQLVersion: PromQLVersion = .v2
    /// How long before an alert became active a change still counts as recent.
    package var changeWindowMilliseconds: Int64 = 1_800_000
    /// The console's public URL, such as `https://console.example.com`, which is the base of links in notifications.
    package var externalURL = ""
    /// The retries of one notification. If all fail, it is tried again after the route's `group_interval`.
    package var retry = RetryPolicy(maxAttempts: 4, baseDelay: .seconds(1), maxDelay: .seconds(10))

    package init() {}
}
