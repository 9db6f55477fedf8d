import ApusObservability
import Metrics
import ServiceLifecycle

/// Ends the long polls of a partition that stops, which would delay its next owner, and clears its alert in this process.
struct OrderHandover: Service {
    private static let interval: Duration = .milliseconds(100)

    let health: HealthRegistry
    let manager: OrderManager
    let auditor: LiveAuditor

    func run() async throws {
        defer { auditor.breachGauge.set(0.0) }
        // A host stops its services only after its last request, so the graceful shutdown would come too late.
        try? await cancelWhenGracefulShutdown {
            while !health.isDraining { try await Task.sleep(for: Self.interval) }
        }
        for service in manager.services { service.open.endWaits() }
        try? await gracefulShutdown()
    }
}
