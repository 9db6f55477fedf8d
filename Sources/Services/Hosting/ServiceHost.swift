public import ApusCoordination
import ApusGRPC
public import ApusObservability
import ApusPrimitives
public import ApusRPC
public import ApusResilience
import ApusRuntime
public import Hummingbird
public import Logging
public import ServiceLifecycle

/// Runs HTTP routes as a service.
///
/// The host provides settings, JSON logs with trace ids, metrics, health checks, registration, deadlines, request
/// limits, one error format and a graceful shutdown. docs/start/first-service.md has an example.
///
/// `run` serves until graceful shutdown. Cancelling it is like killing the process: connections are closed, and the
/// registration expires with its lease.
public struct ServiceHost: Service {
    /// The name under which the service registers.
    public let name: String
    /// The ID of this instance within the service.
    public let id: String
    /// The settings that the host starts with; see `currentSettings`.
    public let settings: HostSettings
    /// The host's dynamic configuration. Its values can change the host's limits, log level and `policy` at run time.
    public let config: ConfigCenter
    /// The health checks behind `/livez` and `/readyz`. You can register more.
    public let health: HealthRegistry
    /// The host's admission control: rate limit, load shedding and bulkhead. It starts with `HostSettings.admission`,
    /// and `policy.update` changes it at run time. Requests for health checks and metrics bypass it.
    public let policy: ResiliencePolicy

    let admissions: Locked<[Admission.Kind: Admission]> = Locked([:])
    let claim: HostClaim
    let live: LiveSettings
    let store: any CoordinationStore
    let ownStore: EmbeddedStore?
    let table: ServiceRouteTable
    let errors: ErrorMapper
    let metrics: MetricsSource
    let metadata: [String: String]
    let rpc: [RPCService]
    /// Runs the calls of a batch at `POST /rpc` after the first. It is set at the start, when the metrics are known.
    let batchResponder: Locked<JSONRPCResponder?> = Locked(nil)
    let rpcHealth = GRPCHealth()
    let rpcAddress = Signal<ServiceAddress>()
    let connections = OpenConnections()
    let address = Signal<ServiceAddress>()
    let registered = Signal<Void>()
    let recorder = AdmissionRecorder()
    let consumerFailures: ConsumerFailures = ConsumerFailures()
    var services: [any Service] = []

    /// - Parameters:
    ///   - id: the instance ID. With a stable ID, a restarted instance immediately replaces its old registry entry. Nil
    ///     uses `APUS_INSTANCE` if the settings come from the environment, or else generates an ID.
    ///   - store: the store that holds the service registry and the config center's settings. The caller must run it.
    ///     If nil, the host creates and runs a private in-memory store.
    ///   - settings: by default from the environment (`APUS_PORT` and so on).
    ///   - metrics: the registry for `/metrics`; nil for the process's own.
    ///   - metadata: stored in the registration.
    ///   - services: background services that the host runs, such as coordinators and sweepers. They start before the
    ///     first request and stop after the last.
    ///   - rpc: services whose methods are served over REST, behind the middleware that `routes` adds.
    ///     `GET /openapi.json` describes them in OpenAPI 3.1. If `HostSettings.rpcPort` is set, that port serves them
    ///     over `RPCWire.frames`, gRPC and net/rpc. `HostSettings.servesJSONRPC` adds JSON-RPC.
    ///   - routes: adds the routes. `/livez`, `/readyz` and `/metrics` already exist.
    public init(
        _ name: String, id: String? = nil, store: (any CoordinationStore)? = nil,
        settings: HostSettings = .environment, metrics: PrometheusRegistry? = nil,
        health: HealthRegistry = HealthRegistry(), metadata: [String: String] = [:], logger: Logger? = nil,
        services: [any Service] = [], rpc: [RPCService] = [], routes: (Router<ServiceContext>) throws -> Void
    ) rethrows {
        self.init(
            name, declarations: try RouteDeclarations(settings, declare: routes), id: id, store: store,
            settings: settings, metrics: metrics, health: health, metadata: metadata, logger: logger,
            services: services, rpc: rpc)
    }

    /// Creates a host whose routes and middleware are declared already. It adds its own routes to `declarations`.
    package init(
        _ name: String, declarations: RouteDeclarations, id: String?, store: (any CoordinationStore)?,
        settings: HostSettings, metrics: PrometheusRegistry? = nil, health: HealthRegistry,
        metadata: [String: String] = [:], logger: Logger?, services: [any Service] = [], rpc: [RPCService]
    ) {
        self.name = name
        claim = HostClaim(service: name, id: id, settings: settings)
        self.id = claim.id
        let settings = settings.clamped
        self.settings = settings
        self.health = health
        policy = ResiliencePolicy("\(name) host", settings.admission, onEvent: recorder.record)
        self.metadata = metadata
        self.rpc = rpc
        self.services = services
        self.metrics = MetricsSource(given: metrics)
        live = LiveSettings(settings, logger: logger, metadata: ["service": "\(name)", "instance": "\(self.id)"])
        let scope = ConfigScope(
            namespace: settings.configNamespace, application: name, environment: settings.configEnvironment)
        config =
            settings.configCenter
            ?? ConfigCenter(
                store: store, scope: scope, defaults: [:], options: settings.configOptions, logger: live.logger)
        config.identify(as: self.id)
        ownStore = store == nil ? EmbeddedStore() : nil
        self.store = store ?? ownStore!
        errors = ErrorMapper(format: settings.errorFormat, policy: policy, translate: settings.translateError)
        StandardRoutes(health: health, metrics: self.metrics, settings: settings).add(to: declarations)
        // The callers of a private port share its Swift types, and describing those would only delay the start.
        let described: [RPCService] = settings.privatePort == nil ? rpc : []
        let describesProto: Bool = !described.isEmpty && settings.rpcPort != nil
        if !rpc.isEmpty { declarations.addMethods(of: rpc, describesProto: describesProto) }
        if !rpc.isEmpty, settings.servesJSONRPC { declarations.addJSONRPC(of: rpc, further: batchResponder, errors) }
        if settings.openAPIDocument != nil || !rpc.isEmpty {
            declarations.addOpenAPI(
                settings.openAPIDocument
                    ?? OpenAPIDocument.encode(name, described, errorType: settings.errorFormat.bodyType))
        }
        table = declarations.table()
        settings.partition?.set(.starting, of: name)
        watchOwnParts()
    }

    /// The current settings: `settings` with the config center's changes applied.
    public var currentSettings: HostSettings { live.current }

    /// The host's logger. This logger and the request loggers follow the log level that is set in the config center.
    public var logger: Logger { live.logger }

    /// Adds background services, which run as long as the host does.
    public mutating func add(_ services: any Service...) {
        self.services += services
        watchOwnParts()
    }

    /// The address of the service, available once the host is listening.
    ///
    /// - Throws: the error of `run` if it could not start, or `CancellationError`.
    package var boundAddress: ServiceAddress {
        get async throws { try await address.value }
    }

    /// The address of `HostSettings.rpcPort`; waits until the service listens there. Nil when it has no such port.
    ///
    /// - Throws: the error of `run` if it could not start, or `CancellationError`.
    package var boundRPCAddress: ServiceAddress? {
        get async throws { try await hasRPCPort ? rpcAddress.value : nil }
    }

    var hasRPCPort: Bool { settings.rpcPort != nil && !rpc.isEmpty }

    /// Returns once the service listens and is registered.
    ///
    /// - Throws: the error of `run` if it could not start, or `CancellationError`.
    public func waitUntilReady() async throws {
        _ = try await address.value
        try await registered.value
    }
}

/// Provides a host's metrics registry. The result is not cached, because the process-wide registry may be set up after
/// the host is created.
struct MetricsSource: Sendable {
    let given: PrometheusRegistry?
    private let fallback = PrometheusRegistry()

    init(given: PrometheusRegistry?) {
        self.given = given
    }

    var registry: PrometheusRegistry { given ?? ApusObservability.current ?? fallback }
}

/// The address of a service.
package struct ServiceAddress: Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int
    var isTLS = false

    /// The base URL, such as `http://127.0.0.1:8080`.
    package var url: String { "\(isTLS ? "https" : "http")://\(description)" }

    package var description: String { HostPort(host: host, port: port).description }
}
