public import ApusConfig
public import ApusCoordination
public import ApusHosting
import Hummingbird
public import Logging
public import ServiceLifecycle

/// The platform's web pages, on a port of their own; see docs/console.md.
public struct ConsoleServer: Service {
    /// A form spells a byte of a file with up to six.
    private static let maximumFormBytes = 4 << 20

    private let host: ServiceHost

    /// The caller runs `store` and `config`.
    public init(
        store: any CoordinationStore, config: ConfigManager, settings: ConsoleSettings = ConsoleSettings(),
        logger: Logger
    ) {
        self.init(ConsoleSources(store: store, config: config), settings: settings, logger: logger)
    }

    public init(_ sources: ConsoleSources, settings: ConsoleSettings = ConsoleSettings(), logger: Logger) {
        let pages = ConsolePages(sources, settings: settings, logger: logger)
        var hosting = HostSettings()
        (hosting.host, hosting.port, hosting.maxBodyBytes) = (settings.host, settings.port, Self.maximumFormBytes)
        hosting.deregistrationDelay = .zero
        let services: [(any Service)?] = [sources.telemetry]
        // Without the store: the console is no instance for others to call.
        host = ServiceHost(
            "apus-console", settings: hosting, logger: logger, services: services.compactMap(\.self) + pages.services
        ) { router in
            pages.addRoutes(to: router)
        }
    }

    /// Waits until the console listens.
    ///
    /// - Throws: what `run` threw when it could not, or `CancellationError`.
    public var boundAddress: ServiceAddress {
        get async throws { try await host.boundAddress }
    }

    /// Serves until graceful shutdown. An outage of the store does not end it.
    ///
    /// - Throws: `HostError` when it cannot listen.
    public func run() async throws {
        try await host.run()
    }
}
