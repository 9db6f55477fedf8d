import ApusCoordination
import ApusGatewayConfig
import ApusObservability
import ApusPrimitives
import Logging
import TestSupport

@testable import ApusGateway

/// A gateway in front of the service `api`. Its rate limits and keys use a clock that the test advances.
struct GuardedGateway {
    /// An API key whose secret is `abc`.
    static let key =
        "{name: ci, scopes: read, sha256: ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad}"

    let gateway: Gateway
    let backend: Backend

    static func run(
        _ policy: String, time: ManualTime, store: EmbeddedStore? = nil, _ body: (GuardedGateway) async throws -> Void
    ) async throws {
        let (read, backend) = (try configuration([policy]), try await Backend("api"))
        var (routing, settings) = (Routing(read.policy), read.testSettings)
        routing.access = AccessState(time: time.source)
        settings.quotaStore = store
        let gateway = Gateway(
            routing: routing, instances: { _ in [backend.instance] }, settings: settings,
            metrics: PrometheusRegistry(includesProcess: false), health: HealthRegistry(), logger: .discarding)
        async let _ = gateway.run()
        try await body(GuardedGateway(gateway: gateway, backend: backend))
    }

    func status(_ path: String, _ header: String = "accept: */*") async throws -> Int {
        try await gateway.ask(path, header).status
    }

    /// Returns how many of `count` requests reach the service.
    func admitted(of count: Int, _ path: String, _ header: String = "accept: */*") async throws -> Int {
        try await gateway.tally(count, path, header)["api"] ?? 0
    }

    func reload(_ policy: String) async throws {
        try await gateway.update(policy: configuration([policy]).policy, settings: gateway.settings)
    }

    var quotas: [SharedQuota.Status] {
        gateway.configuration.withLock { $0.routing.access }.counters.values.compactMap(\.counter.quota?.status)
    }
}
