/// The major version of Prometheus whose results a query gives. The syntax of both is always accepted.
package enum PromQLVersion: String, CaseIterable, Sendable {
    /// Ranges and the lookback include a sample at their start.
    case v2 = "2"
    /// Ranges and the lookback exclude a sample at their start. docs/guides/operations/prometheus.md lists the smaller
    /// differences.
    case v3 = "3"

    /// The milliseconds that are excluded at the start of a range.
    var excludedMilliseconds: Int64 { self == .v2 ? 0 : 1 }
}
