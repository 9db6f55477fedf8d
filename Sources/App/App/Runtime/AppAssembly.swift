import ApusObservability
import ApusPrimitives
import ArgumentParser
import ServiceLifecycle

/// The components of an `App` in one process.
///
/// The instances of a partitioned component come and go with their partitions. Its front stays: it has the component's part of
/// the public port and its subscriptions, and sends all work to the owners.
package struct AppAssembly: Sendable {
    package private(set) var runtime: AppRuntime
    /// The components of the public port.
    package private(set) var contexts: [ComponentContext] = []
    /// Everything but the public port, in the order of the start.
    private(set) var services: [any Service] = []
    /// The middleware that the extensions have added to the public port.
    private(set) var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = []
    /// The checks of the instances in the partitions that run here.
    private let owned: Locked<[ComponentInstance: HealthRegistry]> = Locked([:])
    /// The check of each front, which is not ready after a breaking migration even if no partition runs here.
    private var fronts: [String: HealthRegistry] = [:]

    /// Opens the data, and builds the instances in `settings`, which are of `chosen`. The caller closes `runtime`.
    init(
        _ app: any App.Type, running chosen: [any Component.Type], layout: DataLayout? = nil, settings: RuntimeSettings,
        login: [LoginProvider] = [], preloadsKeys: Bool = false, logger: Logger
    ) async throws {
        var settings = settings
        try settings.data.secrets.load(chosen.flatMap { $0.secrets }, checking: chosen.flatMap { $0.variables })
        let needsMail: Bool = Simulation.world == nil && chosen.contains { $0.sendsMail }
        if needsMail { _ = try MailVariables(settings.variables, secrets: settings.data.secrets) }
        if chosen.contains(where: { $0.partitionKey != nil }) { settings.data.isPartitioned = true }
        settings.host.hasMillisecondDates = app.hasMillisecondDates
        settings.components = app.components
        settings.login = login
        runtime = try await AppRuntime(
            layout ?? app.layout, subscriptions: app.components.flatMap { $0.eventSubscriptions }, settings: settings,
            logger: logger)
        do {
            let store = runtime.store
            runtime.connect(
                through: try app.cluster?.openMesh(for: settings, layout: runtime.layout, store: store, logger: logger))
            // Creating it now keeps a later mail from depending on the files of the URL and the CA.
            if needsMail { _ = try runtime.immediateContext.dependency(MailTransport.dependency) }
            services = try runtime.sharedServices + runtime.accept(login, preloadsKeys: preloadsKeys)
            if let logs = AbandonedLogs(of: runtime) {
                await logs.carry()
                services.append(logs)
            }
            var process = ProcessContext(runtime: runtime)
            for own in app.extensions { try await own.attach(to: &process) }
            middleware = process.middleware
            var own = try await build(chosen)
            own = try app.services(runtime.context()) + own
            let isPrivate: Bool = settings.controlPlane == nil && !settings.usesPostgresEngines
            let hasCommands: Bool = app.commands.contains(where: Self.usesComponents)
            if hasCommands, Simulation.world == nil, isPrivate || settings.hasTemporaryControlPlane {
                own.insert(RegistryCopy(runtime: runtime), at: 0)
            }
            if !needsPrivatePort(isAlone: isPrivate, hasCommands: hasCommands) { runtime.privatePort?.keepClosed() }
            if settings.reservesNames { own = own.map { $0.starting { try await app.reserveNames(in: store) } } }
            services += process.services + own + process.frontServices
        } catch {
            await runtime.close()
            throw error
        }
    }

    /// Within a process, `Peer` calls a function. Everything else connects to the private port.
    private func needsPrivatePort(isAlone: Bool, hasCommands: Bool) -> Bool {
        let settings: RuntimeSettings = runtime.settings
        guard settings.instances.contains(where: { $0.component != RunPlan.gateway }) else { return false }
        // The command `events` reads the logs of a running process.
        let hasOutsideCallers: Bool = !isAlone || hasCommands || !runtime.eventLogs.isEmpty
        let hasRoutes: Bool = runtime.data.isPartitioned || contexts.contains { !$0.parts.internalRoutes.isEmpty }
        return hasOutsideCallers || hasRoutes || settings.usesCluster || settings.instances[0].port != 0
    }

    private static func usesComponents(_ command: any ParsableCommand.Type) -> Bool {
        command is any AppCommand.Type || command.configuration.subcommands.contains(where: usesComponents)
    }

    /// Returns the checks of the instances that run a component in this process now.
    func health(of context: ComponentContext) -> [HealthRegistry] {
        guard context.environment.isFront else { return [context.health] }
        let name: String = context.instance.component
        return owned.withLock { $0.filter { $0.key.component == name }.map(\.value) } + [fronts[name]].compactMap { $0 }
    }

    private mutating func build(_ chosen: [any Component.Type]) async throws -> [any Service] {
        var services: [any Service] = []
        var subscribers: [any Service] = []
        for instance in runtime.settings.instances {
            guard let component = chosen.first(where: { $0.name == instance.component }) else { continue }
            if component.partitionKey == nil {
                guard !runtime.isPartitioned(component.name) else { continue }
                services.append(try await runtime.add(component, as: instance))
                contexts += runtime.contexts.suffix(1)
            } else {
                let front = try await runtime.front(of: component, as: instance)
                contexts.append(front)
                let health = HealthRegistry()
                for database in runtime.data.databases(of: instance.component) {
                    health.register("migrations") { database.schemaStatus }
                }
                fronts[instance.component] = health
                for log in runtime.eventLogs where log.instance == instance { services.append(log) }
                if let hub = front.parts.streamHub { services += hub.services }
                subscribers += try runtime.subscribers(of: front)
            }
        }
        let owner = runtime.partitionOwner { [owned] runtime, instances in
            for (component, instance) in zip(chosen.filter { $0.isPartitionable }, instances) {
                try await runtime.add(component, as: instance) { app in
                    let registration = ClosureService { [health = app.health] in
                        owned.withLock { $0[instance] = health }
                        try? await gracefulShutdown()
                        owned.withLock { $0[instance] = nil }
                    }
                    app.run([registration])
                }
            }
        }
        if let owner { services.append(owner) }
        if Simulation.world == nil { services.append(runtime.whenReady(runtime.leftoverReport)) }
        return services + subscribers.map(runtime.whenReady)
    }
}

extension AppRuntime {
    @discardableResult
    fileprivate mutating func add(
        _ component: any Component.Type, as instance: ComponentInstance, prepare: (ComponentContext) -> Void = { _ in }
    ) async throws -> ServiceHost {
        try await add(instance, clock: settings.clock) { app in
            if component.hasStandardTables { app.relayOutbox(of: app.database) }
            prepare(app)
            try await component.install(in: app)
        }
    }

    fileprivate func front(of component: any Component.Type, as instance: ComponentInstance) async throws
        -> ComponentContext
    {
        var calls = ServiceClientSettings()
        calls.forwardsCaller = true
        // The public port and the subscribers have their own limits.
        calls.policy.bulkhead = nil
        calls.policy.deadline = nil
        calls.maxResponseBytes = 1 << 30
        calls.installationSecret = secret
        mesh?.own.joinClient(&calls)
        let database: ComponentDatabase? = data.databases(of: instance.component).first
        var environment: ComponentEnvironment = makeEnvironment(for: instance, database: database)
        environment.transport = ServiceClient(directory: directory, settings: calls, logger: logger)
        environment.isFront = true
        environment.hostSettings.hasMillisecondDates = settings.host.hasMillisecondDates
        let context = ComponentContext(environment)
        try await component.install(in: context)
        return context
    }
}
