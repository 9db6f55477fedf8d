import ApusHTTP
import CoreMetrics

/// The metrics of one event loop. Counters are cached, since creating one costs more than forwarding a request.
final class GatewayMetrics {
    private let core: GatewayCore
    private let unrouted: RouteMetrics
    private var ejections: [String: Counter] = [:]
    private var deniedRetries: [String: Counter] = [:]

    init(_ core: GatewayCore) {
        self.core = core
        unrouted = RouteMetrics(route: nil, service: "gateway", factory: core.routeFactory)
    }

    /// Counts a request that the gateway responded to itself, without passing it to a route.
    func rejected(status: Int, method: RequestHead.Method) {
        unrouted.count(status: status, method: method)
    }

    func ejected(service: String) {
        if ejections[service] == nil {
            ejections[service] = Counter(
                label: "apus_gateway_ejections_total", dimensions: [("service", service)], factory: core.factory)
        }
        ejections[service]?.increment()
    }

    func retryDenied(service: String) {
        if deniedRetries[service] == nil {
            deniedRetries[service] = Counter(
                label: "apus_gateway_retries_refused_total", dimensions: [("service", service)], factory: core.factory)
        }
        deniedRetries[service]?.increment()
    }
}

final class RouteMetrics {
    private let labels: [(String, String)]
    private let factory: any MetricsFactory
    /// The request counters, keyed by status and method. There are few, so a linear search is fast enough.
    private var requests: [(key: Int, counter: Counter)] = []
    private let durations: Timer?
    private let retries: Counter?

    /// - Parameter route: the route's name; nil for requests that match no route, which are counted but not timed.
    init(route: String?, service: String, factory: any MetricsFactory) {
        let labels = [("route", route ?? "none"), ("service", service)]
        (self.labels, self.factory) = (labels, factory)
        durations = route.map { _ in
            Timer(label: "apus_gateway_request_duration_seconds", dimensions: labels, factory: factory)
        }
        retries = route.map { _ in Counter(label: "apus_gateway_retries_total", dimensions: labels, factory: factory) }
    }

    func ended(status: Int, method: RequestHead.Method, nanoseconds: Int64) {
        count(status: status, method: method)
        durations?.recordNanoseconds(nanoseconds)
    }

    func retried() {
        retries?.increment()
    }

    fileprivate func count(status: Int, method: RequestHead.Method) {
        let key = status << 4 | Int(method.rawValue)
        for known in requests where known.key == key { return known.counter.increment() }
        let counter = Counter(
            label: "apus_gateway_requests_total",
            dimensions: labels + [("status", String(status)), ("method", method.label)], factory: factory)
        requests.append((key, counter))
        counter.increment()
    }
}
