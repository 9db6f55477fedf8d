import ApusPromQL

/// What a stream of one of the metrics about calls says: who served or made them, and whether they failed.
struct CallStream {
    private static let server = "http_server_request_duration_seconds"
    private static let rpc = "rpc_server_call_duration_seconds"
    private static let client = "apus_client_call_duration_seconds"
    private static let gatewayCount = "apus_gateway_requests_total"
    private static let gatewayTime = "apus_gateway_request_duration_seconds"
    static let metrics = [server, rpc, client, gatewayCount, gatewayTime]
    /// Probes and scrapes would drown a quiet service's own calls.
    private static let unlistedRoutes = ["/livez", "/readyz", "/metrics"]

    let service: String
    /// Of calls that the service served.
    private(set) var route: String?
    /// Of calls that it made.
    private(set) var peer: String?
    let bounds: [Double]?
    let isError: Bool
    /// The gateway counts in one metric and times in another.
    let countsCalls: Bool

    /// Also knows the names of OpenTelemetry's conventions for HTTP.
    init?(_ key: StreamKey) {
        func label(_ names: String...) -> String? { names.lazy.map { key.labels[$0] }.first { !$0.isEmpty } }
        let name = key.labels.name
        guard key.isOfProcess, (key.bounds == nil) == (name == Self.gatewayCount) else { return nil }
        let isGateway = name == Self.gatewayCount || name == Self.gatewayTime
        service = isGateway ? ServiceGraph.gateway : label("service", "job") ?? ""
        (bounds, countsCalls) = (key.bounds, name != Self.gatewayTime)
        let status = label("status", "http_response_status_code").flatMap { Int($0) } ?? 0
        isError = status >= 500 || label("outcome") == "error"
        switch name {
        case Self.server:
            let path = label("route", "http_route") ?? "none"
            guard !Self.unlistedRoutes.contains(path) else { return nil }
            route = label("method", "http_request_method").map { "\($0) \(path)" } ?? path
        case Self.rpc: route = label("method")
        case Self.client: peer = label("peer")
        default:
            route = label("route")
            peer = route == "none" ? nil : label("service")
        }
    }
}
