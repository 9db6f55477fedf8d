package import ApusCoordination
import ApusEtcd
import ApusHTTP
import ApusKV
import ApusPrimitives
import ApusRabbitMQ
package import ApusRuntime
package import ServiceLifecycle

/// The components of one process, with the store, databases and broker that they share.
///
/// `App` creates one for its `run` command. An `App` with an `AppExtension` replaces the direct use of this type, of `AppProcess`
/// and of `EventSubscription`, even for a program with its own flags. A program that still uses it must `add` each instance,
/// pass `sharedServices` and `hosts` to `AppProcess.run`, and `close` it afterwards.
package struct AppRuntime: Sendable {
    /// The store of the registry and the settings.
    package let store: any CoordinationStore & Service
    /// The registered instances of all processes.
    package let directory: ServiceDirectory
    /// The open databases.
    package let data: AppData
    /// The destination of outbox relays.
    package let events: any EventBrokers
    /// The embedded brokers of this process.
    package let eventLogs: [EventLog]
    /// The hosts of the instances that were added.
    package private(set) var hosts: [ServiceHost] = []
    package private(set) var contexts: [ComponentContext] = []
    /// The partition whose instances this runtime has; nil for the runtime of the process.
    package private(set) var partition: Partition?
    let layout: DataLayout
    package internal(set) var settings: RuntimeSettings
    let subscriptions: [EventSubscription]
    /// The one registry of all hosts if `usesPostgresEngines`, so that the renewals of leases do not grow with them.
    let registry: ServiceRegistry?
    /// The port on which the hosts and the event logs are called; nil in a simulation.
    package let privatePort: PrivatePort?
    /// Nil unless `usesPostgresEngines`.
    let transfer: EngineTransfer?
    private(set) var dependencies: DependencyValues = DependencyValues()
    private let resources: Resources
    private(set) var clients: Clients
    /// The policies of the process. A partition has its own, so that they are released with it.
    private(set) var policies: LivePolicies?
    let faults: FaultInjector?
    /// Nil without `APUS_MESH`.
    package private(set) var mesh: ProcessMesh?
    package let logger: Logger

    var client: ServiceClient { clients.calls }
    /// The components of the application, wherever they run, including those without a database.
    var componentNames: [String] {
        settings.components.isEmpty ? layout.schemas.map(\.name) : settings.components.map { $0.name }
    }

    /// Locks the data directory, checks that no data is missing, and opens and migrates the databases of the instances.
    ///
    /// - Parameters:
    ///   - subscriptions: those of all components of the application, wherever they run.
    ///   - prepare: is called with the name and the databases of each component, after all were accepted and migrated.
    /// - Throws: an error whose description is one line for the operator. Everything that was opened is closed again.
    package init(
        _ layout: DataLayout, subscriptions: [EventSubscription], settings: RuntimeSettings, logger: Logger,
        prepare: (String, [ComponentDatabase]) async throws -> Void = { _, _ in }
    ) async throws {
        var opened = Resources()
        do {
            try await self.init(layout, subscriptions, settings, logger, prepare, opened: &opened)
        } catch {
            await opened.close()
            throw error
        }
    }

    private init(
        _ layout: DataLayout, _ subscriptions: [EventSubscription], _ settings: RuntimeSettings, _ logger: Logger,
        _ prepare: (String, [ComponentDatabase]) async throws -> Void, opened: inout Resources
    ) async throws {
        var layout: DataLayout = layout
        let isOnPostgres: Bool = settings.usesPostgresEngines
        layout.poll = isOnPostgres ? SharedPoll() : nil
        self.layout = layout
        self.settings = settings
        self.subscriptions = subscriptions
        self.logger = logger
        let simulated: (any SimulatedEngines)? = Simulation.world as? any SimulatedEngines
        let remote: (any CoordinationStore & Service)? =
            try simulated?.connectStore() ?? settings.controlPlane?.openStore(logger: logger)
        let files: DataDirectory? =
            isOnPostgres && settings.directories.isEmpty ? nil : try DataDirectory(layout, at: settings.data.directory)
        let hasLogs: Bool = settings.broker == nil && simulated == nil && !isOnPostgres
        let logOwners = settings.instances.filter { instance in
            hasLogs && subscriptions.contains { $0.group.name == instance.component }
        }
        let isAlone: Bool = remote == nil && !isOnPostgres
        let directories = (isAlone ? ["coordination"] : []) + logOwners.map(EventLog.directory) + settings.directories
        if settings.data.prefersPostgresEngines, !isOnPostgres {
            try await EngineMove(layout, at: settings.data.location, like: settings.data, logger: logger)
                .completeOrThrow(leaseSeconds: settings.host.leaseTTLSeconds)
        }
        // All processes of a plain `App` have the same variables. The Shop gives a process only the servers that it uses.
        let used: [ServerNote.Kind] = logOwners.isEmpty ? [.controlPlane] : [.controlPlane, .broker]
        try settings.checkServerNotes(
            settings.data.prefersPostgresEngines ? ServerNote.Kind.allCases : used, of: layout)
        try files?.check(directories: directories)
        let names: [String] = settings.components.map { $0.name }
        if let remote, simulated == nil { try await Self.checkPeersHavePrivatePorts(of: names, in: remote) }
        if isAlone {
            opened.store = try files?.openStore()
            // These instances ran in a process that has ended, and their ports may belong to others now.
            _ = try await opened.store?.delete(DeleteRangeRequest(.prefix(ServiceInstance.keyPrefix)))
        } else {
            opened.locks = try await files?.lock(instances: settings.instances.map(\.id))
        }
        data = try await AppData(
            layout, settings: settings.data, opening: settings.instances.map(\.component), logger: logger,
            prepare: prepare)
        opened.data = data
        if isOnPostgres {
            opened.engines = try await PostgresEngines.open(layout, settings: settings.data, logger: logger)
        } else {
            try await EngineTransfer.checkLocalEngines(layout, settings: settings, data: data)
        }
        if remote == nil, let engines = opened.engines {
            try await Self.checkPeersHavePrivatePorts(of: names, in: engines.store)
        }
        privatePort =
            simulated == nil ? try await Self.makePrivatePort(layout, settings: settings, logger: logger) : nil
        let stores: [(any CoordinationStore & Service)?] = [remote, opened.store, opened.engines?.store]
        store = stores.compactMap { $0 }[0]
        registry =
            isOnPostgres
            ? ServiceRegistry(store: store, leaseTTLSeconds: settings.host.leaseTTLSeconds, logger: logger) : nil
        directory = ServiceDirectory(store: store, selfPreservation: settings.selfPreservation, logger: logger)
        clients = Clients(
            on: directory, in: nil, as: nil, of: [], secret: privatePort?.secret, policies: nil, logger: logger)
        faults = settings.allowsFaults ? FaultInjector(store: store, services: names, logger: logger) : nil

        if let privatePort {
            for instance in logOwners {
                let own = subscriptions.filter { $0.group.name == instance.component }
                opened.logs.append(
                    try await EventLog(
                        of: instance, in: settings.data.directory, subscriptions: own, store: store,
                        application: layout.application, port: privatePort, logger: logger))
            }
        }
        eventLogs = opened.logs
        resources = opened
        if let simulated {
            events = SharedBroker(broker: simulated.connectBroker(), subscriptions: subscriptions)
        } else if let url = settings.broker {
            events = SharedBroker(broker: try RabbitMQBroker(url: url, logger: logger), subscriptions: subscriptions)
        } else if let engines = opened.engines {
            events = SharedBroker(broker: engines.broker, subscriptions: subscriptions)
        } else {
            events = RegisteredLogs(
                subscriptions: subscriptions, directory: directory, secret: privatePort?.secret, local: opened.logs,
                prefersLocal: settings.prefersLocalEventLog && data.partitions != nil, application: layout.application)
        }
        let local = LocalEngines(layout: layout, directory: settings.data.directory, logger: logger)
        let successor: (any MessageBroker)? = settings.broker == nil ? nil : (events as? SharedBroker)?.broker
        transfer = opened.engines.map {
            EngineTransfer(settings: settings, engines: $0, local: local, successor: successor)
        }
        try await transfer?.start(store: store)
        try files?.record(directories: directories)
        if simulated == nil { settings.writeServerNotes(of: layout, opened: data) }
    }

    /// The services that the hosts depend on, in the order of their start. The first is the store.
    package var sharedServices: [any Service] {
        let controls: [(any Service)?] = [policies, faults, privatePort]
        var common: [any Service] = [store, directory, data.maintenance, events] + schemaWatchers
        common += controls.compactMap(\.self) + (mesh?.services ?? [])
        guard let registry, let poll = layout.poll, let transfer else { return common }
        if Simulation.world == nil {
            let ids: [String] = settings.instances.map(\.id)
            common.append(ReplicaMonitor(components: componentNames, ownIDs: ids, directory: directory, logger: logger))
        }
        return common + [registry, poll.service(logger: logger), reachabilityReport, transfer]
    }

    /// Returns the broker from which an instance consumes.
    ///
    /// - Throws: `AppError` if its component has no subscription.
    package func broker(of instance: ComponentInstance) throws -> any MessageBroker {
        if let shared = events as? SharedBroker { return shared.broker }
        if let log = eventLogs.first(where: { $0.instance == instance }) { return log.broker }
        throw AppError("\(instance.component) has no subscription")
    }

    /// Builds one of `RuntimeSettings.instances`, and returns its host, which is also appended to `hosts`.
    ///
    /// - Throws: the error of `build`; `AppError` for declarations that contradict each other.
    @discardableResult
    package mutating func add(
        _ instance: ComponentInstance, clock: WallClock = .system, build: (ComponentContext) async throws -> Void
    ) async throws -> ServiceHost {
        let databases =
            partition?.database(of: instance.component).map { [$0] } ?? data.databases(of: instance.component)
        var environment: ComponentEnvironment = makeEnvironment(for: instance, database: databases.first)
        environment.clock = clock
        environment.hostSettings = settings.host
        environment.hostSettings.sharedRegistry = registry
        if settings.usesPostgresEngines, settings.controlPlane != nil {
            environment.claimSuffix = "@" + Self.newRunID()
        }
        environment.partition = partition
        environment.hostSettings.partition = partition?.announcement
        environment.hostSettings.host = instance.host
        environment.hostSettings.privatePort = privatePort
        // The private port serves both protocols, so neither takes a port of its own.
        environment.hostSettings.port = 0
        environment.hostSettings.rpcPort = 0
        var own: Clients = clients
        if let identity = mesh?.member(instance.component) {
            identity.joinHost(&environment.hostSettings)
            own = makeClients(as: identity)
            environment.transport = own.calls
            environment.routing = own.routing
        }
        let context = ComponentContext(environment, health: .checking(databases))
        if let partition, instance.component == partition.set.catalog.components.first {
            PartitionMover.install(for: partition, client: own.routing, in: context)
            if let policies { context.run([policies]) }
        }
        try await build(context)
        try context.finishBuilding()

        var hostLogger = logger
        hostLogger.logLevel = settings.hostLogLevel ?? logger.logLevel
        var hostSettings = context.hostSettings
        hostSettings.configCenter = context.config ?? hostSettings.configCenter
        // Only the owner of a partition encodes responses for clients, which are those of its plain routes.
        if partition == nil { hostSettings.hasMillisecondDates = false }
        hostSettings.translateError = AppProblems.translate
        let runs: RunRoutes? = RunRoutes(context)
        let eventRoutes: EventRoutes? = EventRoutes(context, brokers: events, subscriptions: subscriptions)
        let announcements: [(any Service)?] = [runs?.announcement, eventRoutes?.announcement]
        let work: [any Service] = try services(of: context) + announcements.compactMap(\.self)
        // The path of the settings is exempt, so that a fault can be switched off.
        let injected: FaultMiddleware? = faults?.middleware(for: instance.component, except: "/internal/settings")
        let methods: [RPCService] = context.parts.methods.map { service in injected.map(service.within) ?? service }
        let host = try ServiceHost(
            instance.component, id: instance.id, store: store, settings: hostSettings, health: context.health,
            logger: hostLogger,
            services: work, rpc: RPCService.merged(methods).map(\.internalOnly)
        ) { router in
            // The application's middleware, which may require a user, applies only to later routes.
            runs?.add(to: router)
            eventRoutes?.add(to: router)
            if let injected { router.add(middleware: injected) }
            router.add(middleware: DatabaseProblems())
            for add in context.parts.internalRoutes { try add(router) }
        }
        policies?.add(host.policy, as: LivePolicies.host(of: instance.component))
        if partition != nil { context.releaseHandlers() }
        hosts.append(host)
        contexts.append(context)
        return host
    }

    /// Returns when every instance of this process has its settings, listens, and can be called.
    ///
    /// - Throws: the error with which a host failed to start; `CancellationError`.
    package func waitUntilReady() async throws {
        try await directory.waitUntilReady()
        for (host, context) in zip(hosts, contexts) {
            try await host.waitUntilReady()
            try await context.config?.waitUntilReady()
            let port = try await host.boundAddress.port
            for await _ in directory.changes()
            where directory.allInstances(of: host.name).contains(where: { $0.id == host.id && $0.port == port }) {
                break
            }
        }
        await waitForPartitions()
        try Task.checkCancellation()
    }

    /// Returns a service that starts `service`, such as a gateway, after `waitUntilReady`.
    package func whenReady(_ service: any Service) -> any Service {
        service.starting { try await waitUntilReady() }
    }

    /// Records those of `RuntimeSettings.directories` that were created after the runtime, so that their loss is noticed.
    ///
    /// - Throws: `AppError`.
    package func recordDirectories() throws {
        try DataDirectory(layout, at: settings.data.directory).record(directories: settings.directories)
    }

    /// Releases the data directory. Call it after all services have ended, or if the start fails.
    package func close() async { await resources.close() }

    /// Returns a text that distinguishes this run of a process from all others.
    static func newRunID() -> String { String(UInt64.random(in: 1 << 44..<1 << 48), radix: 16) }

    func makeEnvironment(for instance: ComponentInstance, database: (any SQLDatabase)? = nil) -> ComponentEnvironment {
        var environment = ComponentEnvironment(
            instance: instance, components: componentNames, database: database, store: store, logger: logger)
        environment.transport = client
        environment.routing = clients.routing
        environment.runtime = { [self] in self }
        environment.variables = settings.variables
        environment.clock = settings.clock
        environment.login = settings.login
        if let authenticate = settings.verifier?.authenticate { environment.authenticate = authenticate }
        environment.dependencies = dependencies
        environment.secrets = settings.data.secrets
        return environment
    }

    /// Gives the calls of an `App` their policies, and in the mesh their identity. Call it before anything uses a client.
    mutating func connect(through mesh: ProcessMesh?) {
        self.mesh = mesh
        policies = .of(settings.components, in: store, logger: logger)
        clients = makeClients(as: mesh?.own)
        // In the mesh, a dependency must not keep the identity of its first user.
        if mesh != nil, partition == nil { (dependencies.transport, dependencies.routing) = (client, clients.routing) }
    }

    /// Returns a runtime without instances for a partition, which shares all else with this one.
    func running(_ partition: Partition) -> AppRuntime {
        var runtime = self
        runtime.partition = partition
        runtime.hosts = []
        runtime.contexts = []
        runtime.dependencies.transport = client
        runtime.dependencies.routing = clients.routing
        runtime.connect(through: mesh)
        return runtime
    }

    private func makeClients(as identity: (any MeshIdentity)?) -> Clients {
        Clients(
            on: directory, in: partition, as: identity, of: settings.components, secret: secret, policies: policies,
            logger: logger)
    }

    private func services(of context: ComponentContext) throws -> [any Service] {
        // An overdue step of a saga gets only one attempt, and periodic work none before its next time.
        var services: [any Service] = ComponentRunner.combining(context.parts).map { service in
            service is ComponentRunner || service is SagaCoordinator || service is PeriodicWork
                ? context.afterPeers(service) : service
        }
        // Only its owner can do the work of a partition.
        for (index, work) in services.enumerated() where partition == nil && PausedWhileDrained.applies(to: work) {
            services[index] = PausedWhileDrained(
                work: work, instance: context.instance, directory: directory, logger: logger)
        }
        // The fronts receive the events of a partitioned component.
        if context.partitionKey == nil { services += try subscribers(of: context) }
        if let config = context.config {
            // It is repeated for a store that was restored from a backup.
            let schema = PeriodicWork(
                name: "publishing the schema of the settings", pause: { .seconds(60) }, logger: logger
            ) {
                try await context.publishSchema(in: config.scope)
            }
            // A resumed saga must not see the default of a setting that has another value.
            services = (services + [schema]).map { $0.starting { try await config.waitUntilReady() } }
        }
        return eventLogs.filter { $0.instance == context.instance } + services
    }
}

/// The parts of a runtime that hold files or locks.
private struct Resources: Sendable {
    var locks: InstanceLocks?
    var store: EmbeddedStore?
    var data: AppData?
    var engines: PostgresEngines?
    var logs: [EventLog] = []

    func close() async {
        await store?.close()
        await data?.close()
        for log in logs { await log.broker.close() }
        engines?.close()
        locks?.release()
    }
}
