import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation

/// The rate, errors and latency of routes over a period, from the metrics of HTTP routes, RPC methods and the gateway.
struct RouteSeries {
    struct Key: Hashable {
        let service: String
        let route: String
    }

    private struct Family {
        let counter: String
        let histogram: String
        /// The labels that make the name of a route, as `RouteSummary.route` has it.
        let labels: [String]
        /// In the gateway's metrics, the label `service` names the upstream service.
        var isGateway = false
    }

    private static let families = [
        Family(
            counter: "http_server_request_duration_seconds_count", histogram: "http_server_request_duration_seconds",
            labels: ["method", "route"]),
        Family(
            counter: "rpc_server_call_duration_seconds_count", histogram: "rpc_server_call_duration_seconds",
            labels: ["method"]),
        Family(
            counter: "apus_gateway_requests_total", histogram: "apus_gateway_request_duration_seconds",
            labels: ["route"],
            isGateway: true),
    ]

    let telemetry: TelemetryStore
    let period: Period
    /// The service whose routes are selected; nil for all services.
    let service: String?

    /// Returns the rate of each route, in calls per second.
    func rates(onlyFailed: Bool = false) throws -> [Key: [Sample]] {
        let own = try series(onlyFailed ? [#"status=~"5..""#] : []) { family, by, selector in
            "sum by (\(by)) (rate(\(family.counter)\(selector)))"
        }
        return try addingForeign(to: own) { convention, by, matchers in
            "sum by (\(by)) (\(convention.rate("_count", matchers, over: foreignWindow(convention), onlyFailed: onlyFailed)))"
        }
    }

    /// Returns a quantile of the latency of each route, in seconds.
    func quantile(_ share: Double) throws -> [Key: [Sample]] {
        let own = try series([]) { family, by, selector in
            "histogram_quantile(\(share), sum by (le, \(by)) (rate(\(family.histogram)_bucket\(selector))))"
        }
        return try addingForeign(to: own) { convention, by, matchers in
            let rate: String = convention.rate("_bucket", matchers, over: foreignWindow(convention))
            return "histogram_quantile(\(share), sum by (le, \(by)) (\(rate))) / \(convention.unitsPerSecond)"
        }
    }

    /// Other SDKs export metrics once a minute, and `rate` needs two samples.
    private func foreignWindow(_ convention: CallConvention) -> String {
        convention.protocolName == nil || period.stepMilliseconds > 75_000 ? period.rateWindow : "150s"
    }

    private func addingForeign(
        to own: [Key: [Sample]], query: (CallConvention, _ by: String, _ matchers: [String]) -> String
    )
        throws -> [Key: [Sample]]
    {
        var found: [Key: [Sample]] = own
        // The job may begin with a namespace.
        let pattern: String? = service.map { "([^/]*/)?" + NSRegularExpression.escapedPattern(for: $0) }
        let matchers: [String] = try pattern.map { [try LabelMatcher("job", .regex, $0).description] } ?? []
        for convention in CallConvention.servers {
            let by: String = (["job"] + convention.routeLabels).joined(separator: ",")
            for series in try telemetry.range(query(convention, by, matchers), in: period) {
                let (job, route) = (series.labels["job"], convention.route { series.labels[$0] })
                for name in [job, String(job.drop { $0 != "/" }.dropFirst())] where !name.isEmpty {
                    let key = Key(service: name, route: route)
                    found[key] = found[key] ?? series.samples
                }
            }
        }
        return found
    }

    private func series(_ matchers: [String], query: (Family, _ by: String, _ selector: String) -> String) throws
        -> [Key: [Sample]]
    {
        var found: [Key: [Sample]] = [:]
        for family in Self.families where !family.isGateway || (service ?? ServiceGraph.gateway) == ServiceGraph.gateway
        {
            let own = family.isGateway ? nil : service.map { LabelMatcher("service", equals: $0).description }
            let selector = "{\((matchers + [own].compactMap(\.self)).joined(separator: ","))}[\(period.rateWindow)]"
            let by = (family.labels + (family.isGateway ? [] : ["service"])).joined(separator: ",")
            for series in try telemetry.range(query(family, by, selector), in: period) {
                let key = Key(
                    service: family.isGateway ? ServiceGraph.gateway : series.labels["service"],
                    route: family.labels.map { series.labels[$0] }.joined(separator: " "))
                // The series of other SDKs have the same name, but none of these labels.
                if !key.service.isEmpty { found[key] = series.samples }
            }
        }
        return found
    }
}
