import ApusCoordination
public import ApusHosting
import ApusObservability
import ApusPrimitives
public import ApusResilience
import ApusRuntime
public import Logging
public import ServiceLifecycle

/// Keeps a host registered with Consul or Eureka, and reports its readiness there.
///
///     let registration = ExternalRegistration(of: host, with: try .consul("http://127.0.0.1:8500"), logger: logger)
///     try await ServiceGroup(services: [host, registration], gracefulShutdownSignals: [.sigterm], logger: logger).run()
///
/// List it after the host, so that it deregisters while the host still serves. If the registry is unavailable, rejects
/// the instance or has forgotten it, registration is retried at each heartbeat, and the host keeps running.
public struct ExternalRegistration: Service {
    private static let heartbeats = Duration.seconds(1) ... .seconds(3_600)

    private let host: ServiceHost
    private let client: any RegistryClient
    private let tags: [String]
    private let metadata: [String: String]
    private let heartbeat: Duration
    private let time: TimeSource
    private let logger: Logger

    /// - Parameters:
    ///   - tags: for Consul only.
    ///   - metadata: the host's zone is added as `zone`.
    ///   - heartbeat: clamped to 1 s...1 h. The instance expires after three times as long.
    public init(
        of host: ServiceHost, with registry: ExternalRegistry, tags: [String] = [], metadata: [String: String] = [:],
        heartbeat: Duration = .seconds(10), time: TimeSource = .continuous, logger: Logger
    ) {
        self.host = host
        client = registry.client
        self.tags = tags
        self.metadata = metadata
        self.heartbeat = min(max(heartbeat, Self.heartbeats.lowerBound), Self.heartbeats.upperBound)
        self.time = time
        self.logger = logger.lateBound
    }

    /// Runs until graceful shutdown, which deregisters, or cancellation, after which the registration expires.
    ///
    /// - Throws: `CoordinationError` `.invalidRequest` for a host that listens on all addresses and advertises none.
    public func run() async throws {
        let instance = try await instance()
        var accepted: ServiceInstance?
        while !Task.isShuttingDownGracefully {
            // A shutdown lets this finish, or a registration in flight could arrive after the deregistration.
            accepted = try await report(instance, after: accepted)
            try await runUntilShutdown { try await time.sleep(for: heartbeat) }
        }
        do {
            try await client.deregister(instance)
        } catch {
            logger.warning(
                "not deregistered from the external registry", metadata: ["error": "\(ErrorText.describe(error))"])
        }
    }

    private func instance() async throws -> ServiceInstance {
        let address = try await host.boundAddress
        let advertised = host.settings.advertisedHost ?? address.host
        guard advertised != "0.0.0.0", advertised != "::" else {
            throw CoordinationError(
                .invalidRequest, "cannot register \(host.name) at \(address): set HostSettings.advertisedHost")
        }
        var instance = ServiceInstance(
            service: host.name, id: host.id, host: advertised, port: address.port, zone: host.settings.zone,
            metadata: metadata)
        instance.tags = tags
        return instance
    }

    /// Returns the instance as the registry now has it, or nil if that is unknown.
    private func report(_ instance: ServiceInstance, after accepted: ServiceInstance?) async throws -> ServiceInstance?
    {
        var instance = instance
        instance.health = await host.health.report(.readiness).isUp ? .passing : .critical
        if instance == accepted, (try? await client.renew(instance)) != nil { return instance }
        do {
            try await client.register(instance, heartbeat: heartbeat)
            logger.info("registered with the external registry", metadata: ["health": "\(instance.health)"])
            return instance
        } catch {
            try Task.checkCancellation()
            logger.warning(
                "not registered with the external registry", metadata: ["error": "\(ErrorText.describe(error))"])
            return nil
        }
    }
}
