import ApusHTTP
import ApusTraffic
import NIOCore

/// The filters, limits and connection pool for one destination of a routing rule, on one event loop.
final class Forwarding {
    /// The route's name in metrics and in the access log.
    let label: String
    /// The connections to the service; nil if a filter responds instead.
    let pool: UpstreamPool?
    let metrics: RouteMetrics
    /// The destination's name in a sidecar's outbound metrics. For the service `orders/v1`, it is `orders`.
    var peer: String
    var filters: [any RequestFilter] = []
    /// The time limit for the response to begin. If it is nil, `streamIdleTimeout` applies.
    var timeout: TimeAmount?
    var limits: RouteLimits.Resolved
    var retries = RetryPlan()
    /// Whether the route's service is probably a typo: the configuration has other services in the same Kubernetes
    /// namespace, but not this one. A lack of endpoints is then a configuration error (500), not an outage (503).
    var isUndefined: Bool = false
    var cors: CORSPolicy?
    var partitionKey: PartitionKeySource?
    var allowsConnect = false

    init(label: String, to plan: UpstreamCluster?, worker: Worker) {
        self.label = label
        limits = RouteLimits().resolved(with: worker.settings)
        peer = plan.map { String($0.name.prefix { $0 != "/" }) } ?? label
        pool = plan.map(worker.pool)
        pool?.users += 1
        metrics = RouteMetrics(route: label, service: plan?.name ?? "gateway", factory: worker.core.routeFactory)
    }

    deinit { pool?.users -= 1 }
}

extension RetryPlan {
    @inline(__always)
    func covers(_ response: ResponseHead) -> Bool {
        guard response.status == 200 else { return statuses.contains(response.status) }
        return !grpcStatuses.isEmpty
            && response.values(of: "grpc-status").contains { Int($0).map(grpcStatuses.contains) == true }
    }
}
