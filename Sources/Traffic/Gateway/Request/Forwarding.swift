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
    /// The service's name for a sidecar's metrics. A suffix that names a subset of instances, as in `/v1`, is removed.
    var peer: String
    var filters: [any RequestFilter] = []
    /// The time limit for the response to begin. If it is nil, `streamIdleTimeout` applies.
    var timeout: TimeAmount?
    var limits: RouteLimits.Resolved
    var retries = RetryPlan()
    /// Whether the route's service is missing from configuration files that define other services of its namespace. If
    /// such a service has no endpoints, requests get 500 instead of 503.
    var isUndefined: Bool = false
    var cors: CORSPolicy?
    var partitionKey: PartitionKeySource?
    /// Whether CONNECT opens a tunnel to an instance.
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
