package import ApusConfig
package import ApusCoordination
import ApusGRPC
package import ApusHosting
package import ApusObservability
import ApusTelemetryStore
import Hummingbird
package import Logging
import NIOCore
import ServiceLifecycle

/// The platform's web pages on a port of their own, where it also receives telemetry; see docs/guides/operations/console.md and
/// docs/guides/operations/telemetry-store.md.
package struct ConsoleServer: Service {
    static let name = "apus-console"
    /// Form encoding can turn one byte of a file into six.
    private static let maximumFormBytes = 4 << 20

    private let host: ServiceHost
    private let telemetry: TelemetryStore?
    private let grpc: GRPCServer?

    /// Creates a console for a control plane. The caller runs `store` and `config`.
    package init(
        store: any CoordinationStore, config: ConfigManager, settings: ConsoleSettings = ConsoleSettings(),
        logger: Logger
    ) {
        self.init(ConsoleSources(store: store, config: config), settings: settings, logger: logger)
    }

    /// Creates a console with the pages that its sources allow.
    package init(_ sources: ConsoleSources, settings: ConsoleSettings = ConsoleSettings(), logger: Logger) {
        let logger: Logger = logger.lateBound
        let pages = ConsolePages(sources, settings: settings, logger: logger)
        var hosting = HostSettings()
        (hosting.host, hosting.port, hosting.maxBodyBytes) = (settings.host, settings.port, Self.maximumFormBytes)
        hosting.deregistrationDelay = .zero
        // Programs send a token, so they may use any host name. `BrowserGuard` still checks the host name for pages.
        hosting.allowedHosts = ["*"]
        let access = ProgramAccess(gate: pages.gate)
        let receiver = sources.telemetry.map { OTLPReceiver(store: $0, access: access) }
        telemetry = sources.telemetry
        grpc = settings.grpcPort.flatMap { receiver?.grpcServer(host: settings.host, port: $0, logger: logger) }
        var services: [any Service] = []
        if let store = sources.telemetry {
            let interval = min(max(settings.scrapeInterval, .seconds(1)), .seconds(60))
            services =
                [store]
                + settings.scrapeTargets.map { Scraper(target: $0, interval: interval, store: store, logger: logger) }
        }
        if let alerts = sources.alerts { services.append(alerts) }
        var handlers: [ReloadHandler] = settings.reloadHandlers
        if let read = settings.readTokens {
            handlers.append(
                ReloadHandler("tokens") { [tokens = pages.gate.tokens] in
                    let (token, ingestToken) = try read()
                    tokens.replace(token: token, ingestToken: ingestToken)
                })
        }
        let reloading = sources.telemetry.map { ReloadAPI(handlers: handlers, store: $0, logger: logger) }
        services += handlers as [any Service]
        if let reloading { services.append(reloading) }
        if let grpc { services.append(settings.requiresGRPC ? grpc : OptionalGRPCServer(server: grpc, logger: logger)) }
        // The host gets no store, so that it does not register as an instance. A separate metrics registry keeps its
        // metrics apart from those of the services that the console monitors in the same process.
        host = ServiceHost(
            Self.name, settings: hosting, metrics: sources.telemetry.map { _ in PrometheusRegistry() }, logger: logger,
            services: services + pages.services
        ) { router in
            receiver?.addRoutes(to: router)
            if let store = sources.telemetry {
                PrometheusAPI(store: store, alerts: sources.alerts, access: access).addRoutes(to: router)
                RemoteWriteReceiver(store: store, access: access).addRoutes(to: router)
                TelemetryAPI(store: store, access: access).addRoutes(to: router)
            }
            reloading?.addRoutes(to: router, access: access)
            pages.addRoutes(to: router)
        }
        if let store = sources.telemetry {
            host.health.register("disk") { store.isDiskFailing ? .down("telemetry cannot be written") : .up }
        }
    }

    /// The sink for a `TelemetryExporter` in the console's own process.
    package func receive(_ batch: TelemetryBatch) async {
        await telemetry?.ingestOrDrop(batch.withoutConsole)
    }

    /// Waits until the console listens for gRPC; nil if it has no such port.
    ///
    /// - Throws: the error that prevented listening, or `CancellationError`.
    package var boundGRPCPort: Int? {
        get async throws { try await grpc?.boundAddress.port }
    }

    /// Waits until the console listens.
    ///
    /// - Throws: the error of `run` if it cannot listen, or `CancellationError`.
    package var boundAddress: ServiceAddress {
        get async throws { try await host.boundAddress }
    }

    /// Serves until graceful shutdown. An outage of the store does not end it.
    ///
    /// - Throws: `HostError` when it cannot listen.
    package func run() async throws {
        try await host.run()
    }
}
