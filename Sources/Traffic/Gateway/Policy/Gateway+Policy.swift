package import ApusCoordination
import ApusHTTP
package import ApusObservability
import ApusPrimitives
import ApusTraffic
package import Logging

extension Gateway {
    package convenience init(
        policy: GatewayPolicy, directory: ServiceDirectory?, settings: GatewaySettings, metrics: PrometheusRegistry?,
        health: HealthRegistry = HealthRegistry(), logger: Logger
    ) {
        if let directory { health.register(directory) }
        self.init(
            routing: Routing(policy), instances: { directory?.instances(named: $0) ?? [] }, settings: settings,
            metrics: metrics, health: health, directory: directory, logger: logger)
    }

    /// Replaces the policy and the settings atomically. Unchanged canaries and mirrors keep their state.
    package func update(policy: GatewayPolicy, settings: GatewaySettings) async throws {
        try await update(routing: configuration.withLock { $0.routing }.replacing(policy), settings: settings)
    }

    /// Checks the settings and loads all certificates, without opening a socket.
    ///
    /// - Returns: warnings about certificates, addresses and files, and about ways to bypass access rules.
    package static func check(_ policy: GatewayPolicy, settings: GatewaySettings, logger: Logger) throws -> [String] {
        try settings.validate()
        let access = try AccessState.policies(of: policy, settings)
        let proxyWarnings = ProxyTrust(policy, settings).warnings(for: access)
        let external = access.flatMap(\.external) + policy.listenerPolicies.providers.values
        let clusters = policy.routes.flatMap(\.traffic.clusters) + external.compactMap(\.cluster)
        _ = try settings.acme.map { try ($0.externalCredentials(), $0.clientTLS()) }
        var loaded: Set<UpstreamTLS> = []
        for tls in clusters.compactMap(\.tls) where loaded.insert(tls).inserted {
            _ = try tls.load()
        }
        return try proxyWarnings + policy.exposureWarnings(settings) + policy.environmentWarnings(settings)
            + settings.listeners.compactMap(\.tls).flatMap { try TLSFront($0, logger: logger).expiryWarnings() }
    }
}

extension HealthRegistry {
    func register(_ directory: ServiceDirectory) {
        register("directory") {
            directory.freshness == .neverSynced ? .down("the list of instances has not been read yet") : .up
        }
    }
}
