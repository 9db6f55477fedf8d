/// A histogram in which services without Apus count their calls: one of OpenTelemetry's semantic conventions, or one
/// that the console derives from spans. The overview, the charts of routes and the built-in rules share this list.
package struct CallConvention: Sendable {
    /// A label, and a regular expression for its values.
    package typealias Condition = (label: String, pattern: String)

    /// The name in Prometheus, without `_bucket`.
    package let metric: String
    /// `http`, `rpc` or `db`. Nil where the label `protocol` has it.
    package let protocolName: String?
    /// The label for the first part of a route's name, and the text that follows it.
    package var prefix: (label: String, separator: String)?
    /// The first of these labels that is set names the route, or for a client the peer.
    package let nameLabels: [String]
    /// A call has failed if one of these holds.
    package let failures: [Condition]
    /// The labels that distinguish the series of Apus's own metric of the same name, if there is one.
    package var ownLabels: [String] = []

    package static let spanServerMetric: String = "apus_span_server_duration_seconds"
    package static let spanClientMetric: String = "apus_span_client_duration_seconds"
    /// The gRPC status codes that blame the server, by number and by name.
    package static let serverFaults: [String] = [
        "2", "4", "12", "13", "14", "15", "UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE",
        "DATA_LOSS",
    ]
    private static let faults: String = serverFaults.joined(separator: "|")

    /// In the order of preference, for a service that counts the same calls in several.
    package static let servers: [CallConvention] = [
        CallConvention(
            metric: "http_server_request_duration_seconds", protocolName: "http", prefix: ("http_request_method", " "),
            nameLabels: ["http_route"], failures: [("http_response_status_code", "5.."), ("error_type", "[^4].*")],
            ownLabels: ["route", "status"]),
        CallConvention(
            metric: "http_server_duration_milliseconds", protocolName: "http", prefix: ("http_method", " "),
            nameLabels: ["http_route", "http_target"], failures: [("http_status_code", "5..")]),
        CallConvention(
            metric: "rpc_server_call_duration_seconds", protocolName: "rpc", nameLabels: ["rpc_method"],
            failures: [("rpc_response_status_code", faults), ("error_type", ".+")], ownLabels: ["method"]),
        CallConvention(
            metric: "rpc_server_duration_milliseconds", protocolName: "rpc", prefix: ("rpc_service", "/"),
            nameLabels: ["rpc_method"], failures: [("rpc_grpc_status_code", faults)]),
        CallConvention(
            metric: "grpc_server_call_duration_seconds", protocolName: "rpc", nameLabels: ["grpc_method"],
            failures: [("grpc_status", faults)]),
        CallConvention(
            metric: spanServerMetric, protocolName: nil, prefix: ("method", " "), nameLabels: ["route"],
            failures: [("outcome", "error")]),
    ]

    /// In the order of preference. Spans come first, because they name the service behind an address.
    package static let clients: [CallConvention] = [
        CallConvention(
            metric: spanClientMetric, protocolName: nil, nameLabels: ["peer"], failures: [("outcome", "error")]),
        CallConvention(
            metric: "http_client_request_duration_seconds", protocolName: "http", nameLabels: ["server_address"],
            failures: [("http_response_status_code", "5.."), ("error_type", "[^4].*")]),
        CallConvention(
            metric: "http_client_duration_milliseconds", protocolName: "http",
            nameLabels: ["net_peer_name", "http_host"], failures: [("http_status_code", "(5..)?")]),
        CallConvention(
            metric: "rpc_client_call_duration_seconds", protocolName: "rpc", nameLabels: ["server_address"],
            failures: [("rpc_response_status_code", faults)]),
        CallConvention(
            metric: "rpc_client_duration_milliseconds", protocolName: "rpc",
            nameLabels: ["server_address", "net_peer_name", "rpc_service"],
            failures: [("rpc_grpc_status_code", faults)]),
        CallConvention(
            metric: "db_client_operation_duration_seconds", protocolName: "db",
            nameLabels: ["db_system_name", "db_system"], failures: [("error_type", ".+")]),
    ]

    /// 1 for a histogram of seconds, 1000 for one of milliseconds.
    package var unitsPerSecond: Int { metric.hasSuffix("_milliseconds") ? 1000 : 1 }

    package var routeLabels: [String] { (prefix.map { [$0.label] } ?? []) + nameLabels }

    /// Returns the name of a route, as its spans are named: `GET /orders/<id>`, `shop.Payments/Charge`.
    package func route(_ label: (String) -> String) -> String {
        let name: String = nameLabels.map(label).first { !$0.isEmpty } ?? "none"
        guard let prefix, !label(prefix.label).isEmpty else { return name }
        return label(prefix.label) + prefix.separator + name
    }

    /// Returns the PromQL for the rate of each series with `suffix`, such as `_count`.
    ///
    /// - Parameter matchers: further label matchers, in PromQL.
    package func rate(_ suffix: String, _ matchers: [String], over window: String, onlyFailed: Bool = false) -> String {
        let common: [String] = ownLabels.map { "\($0)=\"\"" } + matchers
        let selectors: [[String]] = onlyFailed ? failures.map { common + ["\($0.label)=~\"\($0.pattern)\""] } : [common]
        return selectors.map { "rate(\(metric)\(suffix){\($0.joined(separator: ", "))}[\(window)])" }
            .joined(separator: " or ")
    }
}
