public import ApusConfig
public import ApusCoordination
import ApusDNS
package import ApusHosting
import ApusObservability
import ApusPrimitives
public import ApusResilience
import ApusRuntime
import Hummingbird
public import Logging
public import ServiceLifecycle

/// Serves the registry and the config center to the clients of other products; see docs/guides/control-plane/dialects.md.
///
/// All state is in the store, so any number of servers can serve one cluster.
public struct DialectServer: Service {
    static let serviceName = "apus-dialects"

    let context: DialectContext
    private let host: ServiceHost
    private let dns: DNSServer?

    /// - Parameters:
    ///   - store: the caller runs it.
    ///   - config: the config center on the same store; the caller runs it.
    ///   - time: the clock of health checks and sessions.
    public init(
        store: any CoordinationStore, config: ConfigManager, settings: DialectSettings,
        time: TimeSource = .continuous, logger: Logger
    ) {
        let logger: Logger = logger.lateBound
        let limited = TimeLimitedStore(base: store)
        let catalog = ServiceCatalog(store: limited, time: time, logger: logger)
        let context = DialectContext(
            store: limited, catalog: catalog, config: config, settings: settings, time: time, logger: logger,
            rejections: RejectionLog(time: time, logger: logger))
        self.context = context
        let dialects: [any Dialect] = [
            ConsulDialect(context),
            EurekaDialect(context),
            NacosDialect(context),
            ApolloDialect(gate: context.configGate),
            SpringDialect(gate: context.configGate),
            LongPollDialect(gate: context.configGate),
        ]

        var random = SystemRandomNumberGenerator()
        let id = "\(ULID(unixMilliseconds: UInt64(clamping: WallClock.system.milliseconds), using: &random))"
        var services: [any Service] = [catalog, HealthMonitor(context, serverID: id)] + dialects.flatMap(\.services)
        dns = settings.dnsPort.map {
            DNSServer(
                DNSZone(catalog: catalog, settings: settings, rejections: context.rejections), host: settings.dnsHost,
                port: $0)
        }
        if let dns { services.append(dns) }
        host = ServiceHost(
            Self.serviceName, id: id, store: store, settings: settings.hosting, logger: logger, services: services
        ) { router in
            router.get("/") { _, _ in
                "Apus serves Consul at /v1, Eureka at /eureka, and more: see docs/guides/control-plane/dialects.md.\n"
            }
            router.add(middleware: context.rejections)
            for dialect in dialects { dialect.addRoutes(to: router) }
        }
        host.health.register("registry") { catalog.isReady ? .up : .down("the registry has not been read yet") }
    }

    /// The address of the HTTP port; waits until it listens.
    ///
    /// - Throws: the error of `run` if it could not listen, or `CancellationError`.
    package var boundAddress: ServiceAddress {
        get async throws { try await host.boundAddress }
    }

    /// The DNS port, or nil without one; waits and throws as `boundAddress`.
    public var boundDNSPort: Int? {
        get async throws { try await dns?.boundPort.value }
    }

    /// Serves until graceful shutdown. An outage of the store does not end it.
    ///
    /// - Throws: when it cannot listen, or `CoordinationError` if the settings do not say who is admitted.
    public func run() async throws {
        try context.settings.validate()
        try await withThrowingTaskGroup { group in
            group.addTask {
                do { context.address.send(try await host.boundAddress) } catch { context.address.fail(error) }
            }
            try await host.run()
        }
    }
}
