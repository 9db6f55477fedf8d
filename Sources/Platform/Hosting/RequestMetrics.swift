import ApusObservability
import ApusPrimitives
import CoreMetrics

/// The metrics that every host has.
struct RequestMetrics: Sendable {
    let inFlight: Meter
    private let service: String
    private let registry: PrometheusRegistry

    private static let duration = "http_server_request_duration_seconds"
    private static let callDuration = "rpc_server_call_duration_seconds"

    init(service: String, registry: PrometheusRegistry) {
        self.service = service
        self.registry = registry
        inFlight = Meter(
            label: "http_server_requests_in_flight", dimensions: [("service", service)], factory: registry)
        registry.describe(Self.duration, as: .timer, "Time from the request headers to the response, by route.")
        registry.describe("http_server_requests_in_flight", as: .gauge, "Requests in flight.")
        registry.describe(Self.callDuration, as: .timer, "Time that a call of the port for RPC took, by method.")
    }

    /// - Parameter route: the pattern of the route and never the path itself, so that strangers cannot make up series.
    func record(route: String?, method: String, status: Int, took: Duration) {
        Timer(
            label: Self.duration,
            dimensions: [
                ("service", service), ("route", route ?? "none"), ("method", method), ("status", String(status)),
            ], factory: registry
        ).recordNanoseconds(took.nanoseconds)
    }

    /// - Parameter call: the name of a declared method.
    func timer(call: String, wire: String, status: Int) -> Timer {
        Timer(
            label: Self.callDuration,
            dimensions: [("service", service), ("method", call), ("wire", wire), ("status", String(status))],
            factory: registry)
    }

    /// A request that was refused before it was one: malformed, too large, too slow.
    func refused(status: Int) {
        Counter(
            label: "http_server_refused_total", dimensions: [("service", service), ("status", String(status))],
            factory: registry
        ).increment()
    }
}
