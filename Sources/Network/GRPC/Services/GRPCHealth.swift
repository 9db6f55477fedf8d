import ApusPrimitives
import ApusResilience
import SwiftProtobuf

/// The gRPC health service (grpc.health.v1: Check, List and Watch).
///
/// The empty service name stands for the whole server, whose initial status is SERVING. For a name that was never
/// passed to `set`, Check fails with NOT_FOUND, and Watch reports SERVICE_UNKNOWN and keeps watching.
public final class GRPCHealth: Sendable {
    /// The maximum number of services. `set` ignores further names.
    package static let maximumServices = 1000

    private struct State {
        var serving: [String: Bool] = ["": true]
        var version: UInt64 = 0
        var changed = Signal<Void>()
        var isDown = false
    }

    private let state = Locked(State())

    public init() {}

    /// Sets the status of a service. An empty `service` stands for the whole server.
    public func set(_ service: String, isServing: Bool) {
        change { state in
            guard state.serving[service] != nil || state.serving.count < Self.maximumServices else { return }
            state.serving[service] = isServing
        }
    }

    /// Permanently reports every service as not serving, before a shutdown. Open Watch streams send the new status and
    /// then end, so that they do not delay the shutdown.
    public func beginDraining() {
        change { $0.isDown = true }
    }

    private func change(_ body: (inout State) -> Void) {
        let old = state.withLock { state in
            body(&state)
            state.version += 1
            defer { state.changed = Signal() }
            return state.changed
        }
        old.send()
    }

    private typealias Status = Grpc_Health_V1_HealthCheckResponse.ServingStatus

    private func status(of service: String) -> (status: Status, changed: Signal<Void>, isLast: Bool) {
        state.withLock { state in
            let status: Status =
                state.serving[service].map { $0 && !state.isDown ? .serving : .notServing } ?? .serviceUnknown
            return (status, state.changed, isLast: state.isDown)
        }
    }

    /// The service to pass to the server.
    public var service: GRPCService {
        GRPCService("grpc.health.v1.Health") { service in
            service.onLoop("Check") { (request: Grpc_Health_V1_HealthCheckRequest, _) in
                let status = self.status(of: request.service).status
                guard status != .serviceUnknown else {
                    throw GRPCError(.notFound, "unknown service")
                }
                return Grpc_Health_V1_HealthCheckResponse.with { $0.status = status }
            }
            service.onLoop("List") { (_: Grpc_Health_V1_HealthListRequest, _) in
                let names = self.state.withLock { $0.serving.keys.sorted() }
                return Grpc_Health_V1_HealthListResponse.with { response in
                    for name in names {
                        response.statuses[name] = .with { $0.status = self.status(of: name).status }
                    }
                }
            }
            service.serverStream("Watch") {
                (
                    request: Grpc_Health_V1_HealthCheckRequest,
                    replies: GRPCMessageWriter<Grpc_Health_V1_HealthCheckResponse>, _
                ) in
                var last: Status?
                while true {
                    let (status, changed, isLast) = self.status(of: request.service)
                    if status != last {
                        try await replies.send(.with { $0.status = status })
                        last = status
                    }
                    if isLast { return }
                    try await changed.value
                }
            }
        }
    }
}
