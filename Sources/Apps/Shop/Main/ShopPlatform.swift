import ApusApp
import ApusConsole
import ApusCoordination
import ApusHosting
import ApusMesh
import ApusMessaging
import ApusObservability
import ApusRPC
import ApusResilience
import ApusSecurity
import Hummingbird
import Logging
import ServiceLifecycle

/// What an instance of a service is built from. Its factory makes the routes and returns the host that serves them.
struct ShopPlatform: Sendable {
    let instance: ShopInstance
    let store: any CoordinationStore
    let directory: ServiceDirectory
    /// Calls other services by name.
    let client: PeerClient
    /// Nil for a part without a database.
    let stored: ServiceData?
    let clock: WallClock
    let logger: Logger
    /// What the operator may change while the process runs; each instance adds its own.
    let controls: ShopControls
    let settings: RunSettings
    let publicURL: PublicURL
    /// Of a mail instance, unless the shop uses RabbitMQ.
    var eventLog: EventLog?
    /// The brokers of the mail instances in this process, by their IDs.
    var localBrokers: [String: EmbeddedBroker] = [:]
    /// Of a dashboard that shares them with the console.
    var pages: ShopPages?
    var caches = ShopCaches()
    var mesh: MeshMember?
    var credentials: MeshCredentials?
    var site: ShopSite?

    var data: ServiceData {
        guard let stored else { preconditionFailure("\(instance.service) has no database") }
        return stored
    }

    /// The live settings of this service, in the namespace of its name. It is a `Service`: hand it to `host`.
    func config() -> ConfigCenter { config(of: instance.part) }

    /// The settings of services that run elsewhere, so that an operator can change them here. They are `Service`s, too.
    func configsOfOthers() -> [ConfigCenter] {
        ShopPart.services.filter { !$0.settings.isEmpty && !controls.settings.knows($0.rawValue) }.map {
            config(of: $0)
        }
    }

    private func config(of part: ShopPart) -> ConfigCenter {
        let center = ConfigCenter(store: store, namespace: part.rawValue, defaults: part.settings, logger: logger)
        controls.settings.add(center) { part == .order ? OrderSettings.flaw(ofKey: $0, $1) : nil }
        return center
    }

    /// A policy that the config center can change under its name, counted in the metrics.
    func policy(_ name: String, _ configuration: ResiliencePolicy.Configuration) -> ResiliencePolicy {
        controls.policy(name, configuration)
    }

    func waitingRoom() -> WaitingRoom {
        WaitingRoom(policy: policy(ShopPolicies.waitingRoom(of: instance.part), WaitingRoom.standard))
    }

    /// The host of this instance.
    ///
    /// - Parameter services: what runs as long as it does; they start before the first request and stop after the last.
    func host(
        services: [any Service] = [], rpc: RPCService? = nil, site: SitePart? = nil,
        routes: (Router<ServiceContext>) throws -> Void
    ) rethrows -> ServiceHost {
        var settings = HostSettings()
        settings.host = instance.host
        settings.port = instance.port
        settings.rpcPort = instance.port == 0 ? 0 : instance.port + 1
        // They serve an order's requests, and their handlers neither block nor hash passwords.
        settings.requestsOnEventLoop = [.cart, .order].contains(instance.part)
        if let mesh { settings.join(mesh) }
        if ShopPolicies.onOrderPath.contains(instance.part) {
            // A fixed limit: the time that requests wait in a queue would lower an adaptive one.
            let most = WaitingRoom.maxRequests
            (settings.minConcurrentRequests, settings.maxConcurrentRequests, settings.maxConnections) = (
                most, most, most
            )
        }
        let faults = controls.faults.map { FaultMiddleware(service: instance.service, desk: $0) }
        var (services, rpc) = (services, rpc.map { [$0] } ?? [])
        if let site { (services, rpc) = (services + site.services + [site.replica], rpc + site.rpc + site.replica.rpc) }
        rpc = rpc.map { DatabaseProblems(logger: logger).around($0.internalOnly) }
        if let faults { rpc = rpc.map { $0.within(faults) } }
        let host = try ServiceHost(
            instance.service, id: instance.id, store: store, settings: settings,
            health: .checking(stored?.databases ?? []), logger: logger,
            services: services, rpc: rpc
        ) { router in
            router.add(middleware: PeerProblems())
            // Its policy admits plaintext, for the operator's curl.
            if instance.part == .dashboard, let credentials {
                router.add(middleware: OperatorGuard(token: credentials.token))
            }
            if let site { router.add(middleware: SiteMiddleware(replica: site.replica)) }
            router.add(middleware: MirroredWrites())
            if let faults { router.add(middleware: faults) }
            router.add(middleware: DatabaseProblems(logger: logger))
            try routes(router)
        }
        controls.policies.add(host.policy, as: ShopPolicies.host(of: instance.part))
        return host
    }
}

/// One instance of a service of the shop.
struct ShopInstance: Sendable, Hashable {
    let part: ShopPart
    /// Stable over restarts ("order-1"), so that a new process takes the place of the registration of the old one.
    let id: String
    var host = "127.0.0.1"
    /// 0 takes any free port.
    var port = 0

    var service: String { part.rawValue }
}
