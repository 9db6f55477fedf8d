import ApusGRPC
import ApusObservability
import ApusPrimitives
import Metrics

/// Records the latency of unary calls in `grpc_server_handling_seconds`, as etcd does with `--metrics extensive`.
final class CallDurations: GRPCServerMiddleware {
    private let timers: [String: Timer]

    init(_ services: [GRPCService]) {
        let methods = GRPCLocalServices(services)
        var timers: [String: Timer] = [:]
        for service in services {
            for method in service.methodNames where methods.isStream("\(service.name)/\(method)") == false {
                timers["\(service.name)/\(method)"] = Timer(
                    label: "grpc_server_handling_seconds",
                    dimensions: [("grpc_method", method), ("grpc_service", service.name), ("grpc_type", "unary")],
                    factory: ApusObservability.lateBoundMetrics)
            }
        }
        self.timers = timers
    }

    func ended(_ head: GRPCRequestHead, _ outcome: GRPCOutcome) {
        timers[head.path]?.recordNanoseconds(outcome.duration.nanoseconds)
    }
}
