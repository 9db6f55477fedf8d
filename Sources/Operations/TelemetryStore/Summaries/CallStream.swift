import ApusObservability
import ApusPromQL

/// Interprets a stream of a call metric: who served or made the calls, and whether they failed.
struct CallStream {
    private static let server = "http_server_request_duration_seconds"
    private static let rpc = "rpc_server_call_duration_seconds"
    private static let client = "apus_client_call_duration_seconds"
    private static let gatewayCount = "apus_gateway_requests_total"
    private static let gatewayTime = "apus_gateway_request_duration_seconds"
    static let ownMetrics: [String] = [server, rpc, client, gatewayCount, gatewayTime]
    private static let conventions: [CallConvention] = CallConvention.servers + CallConvention.clients
    private static let failures: [[LabelMatcher]] = conventions.map { convention in
        convention.failures.compactMap { try? LabelMatcher($0.label, .regex, $0.pattern) }
    }
    static let metrics: [String] = ownMetrics + conventions.map(\.metric)
    /// Probes and scrapes would drown a quiet service's own calls.
    private static let unlistedRoutes = ["/livez", "/readyz", "/metrics"]

    let service: String
    /// Set for calls that the service served.
    private(set) var route: String?
    /// Set for calls that the service made.
    var peer: String?
    /// The bucket bounds in seconds.
    let bounds: [Double]?
    let isError: Bool
    /// False for the gateway's duration metric, because its calls are counted in a separate one.
    let countsCalls: Bool

    /// Set for the streams of other SDKs. Among the streams that count the same calls, only those with the lowest rank
    /// are used. Idle streams may have no samples, so the time until `delay` milliseconds ago counts as measured.
    private(set) var source: (calls: [String], rank: Int, delay: Int64)?

    init?(_ key: StreamKey) {
        let rank: Int? = Self.conventions.firstIndex { convention in
            convention.metric == key.labels.name && convention.ownLabels.allSatisfy { key.labels[$0].isEmpty }
        }
        if let rank { self.init(key, rank: rank) } else { self.init(own: key) }
    }

    private init?(_ key: StreamKey, rank: Int) {
        let (convention, labels) = (Self.conventions[rank], key.labels)
        let isServed: Bool = rank < CallConvention.servers.count
        let name: String? = convention.nameLabels.map { labels[$0] }.first { !$0.isEmpty }
        guard let given = key.bounds, isServed ? !Self.unlistedRoutes.contains(name ?? "") : name != nil else {
            return nil
        }
        service = key.service
        bounds = given.map { $0 / Double(convention.unitsPerSecond) }
        isError = Self.failures[rank].contains { $0.matches(labels[$0.name]) }
        countsCalls = true
        let calls: [String] = [
            key.service, convention.protocolName ?? labels["protocol"], isServed ? "server" : "client",
        ]
        source = (calls, rank, convention.protocolName == nil ? 0 : ProcessState.firstTimeout)
        if isServed {
            route = convention.route { labels[$0] }
        } else {
            let port: String = convention.protocolName == "db" ? "" : labels["server_port"] + labels["net_peer_port"]
            peer = name.map { SpanCall.address($0, port: port) }
        }
    }

    private init?(own key: StreamKey) {
        func label(_ names: String...) -> String? { names.lazy.map { key.labels[$0] }.first { !$0.isEmpty } }
        let name = key.labels.name
        guard key.isOfProcess, Self.ownMetrics.contains(name), (key.bounds == nil) == (name == Self.gatewayCount) else {
            return nil
        }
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
