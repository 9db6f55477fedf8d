public import ApusCoordination
public import ApusObservability
import ApusPrimitives
public import ApusRuntime
public import ServiceLifecycle

/// Gives a component its resources, and collects what it declares.
///
/// Handlers may keep it for its resources, such as `database`. Declare methods, routes, sagas, settings, event handlers and
/// jobs only in the task of `Component.build`: a later declaration traps.
// Safe: only the task that builds the component writes, and it does so before anything runs.
public final class ComponentContext: @unchecked Sendable {
    package struct Parts {
        package var methods: [RPCService] = []
        /// The methods of the public port, which check their callers.
        package var exposed: [RPCService] = []
        package var handlers: [EventHandler] = []
        package var services: [any Service] = []
        package var coordinator: SagaCoordinator?
        var sagaLimits: SagaLimits?
        var runner: Runner?
        /// The runner starts when each of these has returned.
        var runnerConditions: [@Sendable () async throws -> Void] = []
        /// The coordinators and workers that are not among `services` themselves.
        var runEngines: [any RunEngine] = []
        var exposedRoutes: [AppDescription.Route] = []
        /// The audiences of the exposed methods by name, and those of routes by method and path.
        var audiences: [String: Audience] = [:]
        var limits: [RequestLimit] = []
        /// The routes of `upload`, by their `RequestRules.key`.
        var uploads: [String] = []
        var streams: [DeclaredStream] = []
        var streamHub: StreamHub?
        var cacheFollower: CacheFollower?
        var jobs: [String] = []
        /// Where the methods and routes that are being declared run, if they have no partition key.
        var keylessPlace: KeylessPlace?
        var hasBarrierSteps: Bool = false
        var hasWorkflows: Bool = false
        var sagaIDRetention: Duration? = .seconds(365 * 86_400)
        var internalRoutes: [(Router<ServiceContext>) throws -> Void] = []
        var settings: [any AnySetting] = []
        var secrets: [Secret] = []
        var policies: [String] = []
        var peers: [String] = []
        /// The peers for which sagas and jobs wait at the start.
        var requiredPeers: [String] = []
        /// The descriptions of plain routes, by `RequestRules.key`.
        var documented: [String: OpenAPIRoute] = [:]
        /// The names that must be unique, each with its kind.
        var names: [String] = []
        var hostSettings: HostSettings
        /// The first mistake in a declaration.
        var error: AppError?
    }

    /// The routes of the public port. Anybody can call them, except those that are added through `router(for:)`.
    public private(set) var router: RouteCollection<ServiceContext> = RouteCollection(context: ServiceContext.self)
    /// The checks of `/readyz`, which include the database.
    public let health: HealthRegistry

    package let environment: ComponentEnvironment
    package private(set) var parts: Parts
    /// Nil for a component without settings, and usually until it is built.
    package private(set) var config: ConfigCenter?
    /// Runs the jobs and workflows, if there are any. Its handlers hold this context, and the host holds it.
    package internal(set) weak var worker: WorkflowWorker?
    private(set) var partitionKey: PartitionKey?
    /// Nil for an instance of a program without an `App`.
    var component: (any Component.Type)?
    /// False for a stateless component, even where a test or `describe` has given it a database.
    var hasDatabase: Bool = true
    /// Set when the component's streams are installed. Unlike `parts`, it outlasts `releaseHandlers`.
    let transients: Locked<TransientSender?> = Locked(nil)
    /// The routes that run without a partition key, by their `RequestRules.key`.
    let keylessRoutes: Locked<Set<String>> = Locked([])
    private var keyedDatabase: KeyedDatabase?
    private(set) var isBuilt: Bool = false
    private let createdRequests: Locked<MarkedTransaction<Void>?> = Locked(nil)

    package init(_ environment: ComponentEnvironment, health: HealthRegistry = HealthRegistry()) {
        self.environment = environment
        self.health = health
        parts = Parts(hostSettings: environment.hostSettings)
    }

    /// The instance that is being built.
    public var instance: ComponentInstance { environment.instance }
    /// The component's own database, with its migrations applied. For a component without one, every use throws.
    public var database: any SQLDatabase {
        if let keyedDatabase { return keyedDatabase }
        guard hasDatabase, let database = environment.database else { return MissingDatabase(of: instance.component) }
        return database
    }
    /// The store that all components share, for locks and elections.
    public var store: any CoordinationStore { environment.store }
    /// The logger of this instance.
    public var logger: Logger { environment.logger }
    /// The monotonic clock, which a test controls.
    public var time: TimeSource { environment.time }
    /// The wall clock, which a test controls.
    public var clock: WallClock { environment.clock }

    /// The transaction of `once`.
    var requests: MarkedTransaction<Void> {
        createdRequests.withLock { created in
            let transaction: MarkedTransaction<Void> = created ?? MarkedTransaction<Void>(on: database)
            created = transaction
            return transaction
        }
    }

    /// The limits and timeouts for the calls that reach this component through the private port.
    package var hostSettings: HostSettings {
        get { parts.hostSettings }
        set { declare { $0.hostSettings = newValue } }
    }

    /// Runs services from before the component's first request until after its last. If one ends, the process stops.
    public func run(_ services: [any Service]) { declare { $0.services += services } }

    /// Adds routes to the component's private HTTP port, for peers.
    ///
    /// A request through a gateway gets 404.
    public func internalRoutes(_ add: @escaping (Router<ServiceContext>) throws -> Void) {
        declare { $0.internalRoutes.append(add) }
    }

    /// Records a declaration.
    ///
    /// - Parameter name: must be unique in the component, such as "the saga 'book'".
    package func declare(_ name: String? = nil, _ change: (inout Parts) -> Void) {
        precondition(!isBuilt, "\(instance.component) is running; declare \(name ?? "its parts") in `build`")
        let isDuplicate = name.map(parts.names.contains) == true
        if let name { parts.names.append(name) }
        if !isDuplicate { change(&parts) }
    }

    /// Makes all later declarations follow a key.
    func follow(_ key: PartitionKey) {
        partitionKey = key
        keyedDatabase = partition.map { KeyedDatabase(database, of: $0) }
        router.add(middleware: KeyedRoutes(key, except: keylessRoutes, in: environment))
    }

    /// Puts a limit outside all middleware of its route, and so before a request is sent to a partition.
    func limitRoute(by limit: RequestLimit) {
        router = RouteCollection(context: ServiceContext.self).add(middleware: limit).addRoutes(router)
    }

    /// Keeps the middleware that was added so far from later routes, which are therefore not sent to a partition.
    func endRouteMiddleware() { router = RouteCollection(context: ServiceContext.self).addRoutes(router) }

    /// Drops the handlers once a host has them. They hold this context, which would otherwise outlive its partition.
    func releaseHandlers() {
        parts = Parts(settings: parts.settings, hostSettings: parts.hostSettings)
        router = RouteCollection(context: ServiceContext.self)
    }

    /// Ends the declarations, and checks them. Further calls do nothing.
    func finishBuilding() throws {
        guard !exchange(&isBuilt, with: true) else { return }
        if let error = parts.error { throw error }
        let name = instance.component
        let methods = parts.methods.flatMap(\.signatures).map { "the method '\($0.name)'" }
        try DeclaredName.checkDistinct(parts.names + methods) { "\(name) declares \($0) twice" }
        if let peer = parts.peers.first(where: { !environment.components.contains($0) }) {
            throw AppError("\(name) calls \(peer), which is missing from the `components` of the application")
        }
        try environment.dependencies.methods.add(parts.methods.flatMap(\.signatures).map(\.name), of: name)
        if !parts.settings.isEmpty, config == nil { openSettings() }
    }

    /// Creates `config` with the settings that have been declared.
    @discardableResult
    func openSettings() -> ConfigCenter {
        let name: String = instance.component
        let host = parts.hostSettings
        let scope = ConfigScope(namespace: host.configNamespace, application: name, environment: host.configEnvironment)
        let center = ConfigCenter(
            store: store, scope: scope, defaults: parts.settings.defaults, options: host.configOptions, time: time,
            logger: logger)
        config = center
        return center
    }
}
