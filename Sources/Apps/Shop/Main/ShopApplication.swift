import ApusApp
import ApusConsole
import ApusCoordination
import ApusGateway
import ApusHosting
import ApusKV
import ApusMesh
import ApusMessaging
import ApusObservability
import ApusRPC
import ApusSecurity
import ApusSites
import Foundation
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle

/// The parts of a shop in one process, ready to run: a store that they register in, the services, and the gateway.
struct ShopApplication: Sendable {
    let store: any CoordinationStore & Service
    let directory: ServiceDirectory
    let controls: ShopControls
    let members: [ShopMember]
    let eventLogs: [EventLog]
    let gateway: Gateway?
    /// What a console in this process shows of the shop.
    let consoleAdditions: ConsoleAdditions
    let credentials: MeshCredentials?
    private let caches: ShopCaches
    private let mesh: ShopMesh?
    private let gatewayMember: MeshMember?
    private let site: ShopSite?
    private let door: SiteDoor?
    private let tenancy: InstanceLocks?
    private let appData: AppData

    /// Opens what is in the data folder and builds every part.
    init(_ settings: RunSettings, clock: WallClock = .system, logger: Logger) async throws {
        let remote = try settings.controlPlane?.openStore(logger: logger)
        let folder = try DataDirectory(.shop, at: settings.data)
        try folder.check(directories: settings.stateDirectories)
        if let remote {
            tenancy = try await folder.lock(instances: settings.names)
            store = remote
        } else {
            tenancy = nil
            store = try folder.openStore()
            // Whoever registered in this store ran in a process that is gone: what its ports are now, nobody knows.
            _ = try await store.delete(DeleteRangeRequest(.prefix(ServiceInstance.keyPrefix)))
        }
        let (appData, data) = try await ServiceData.open(settings, logger: logger)
        self.appData = appData
        // Services would take a preserved instance for one that is ready, and the dashboard would show it.
        let preservation = settings.parts == [.gateway] ? SelfPreservation() : nil
        directory = ServiceDirectory(store: store, selfPreservation: preservation, logger: logger)
        controls = ShopControls(store: store, allowsFaults: settings.allowsFaults, logger: logger)
        caches = try ShopCaches(settings, coordination: store, logger: logger)
        let mesh = settings.isInMesh ? try ShopMesh(settings, store: store, logger: logger) : nil
        self.mesh = mesh
        credentials = try MeshCredentials(settings)
        gatewayMember = settings.parts.contains(.gateway) ? mesh?.member(.gateway) : nil
        let shared = mesh == nil ? PeerClient(ServiceClient(directory: directory), controls: controls) : nil
        // In the mesh each instance calls under its own name.
        let client = { [directory, controls] (member: MeshMember?) in
            var calling = ServiceClientSettings()
            if let member { calling.join(member) }
            return shared ?? PeerClient(ServiceClient(directory: directory, settings: calling), controls: controls)
        }
        let choice = try await settings.site?.settingLegacyHandshake(from: data, store: store, logger: logger)
        site = choice.map { ShopSite($0, logger: logger) }
        if let site, settings.parts.contains(.gateway), settings.firstNumber <= settings.site?.doorCount ?? 0 {
            door = .ofShop(
                site, index: settings.firstNumber - 1, store: store, directory: directory,
                client: client(gatewayMember),
                logger: logger)
        } else {
            door = nil
        }
        var gatewaySettings = GatewaySettings(host: settings.host, port: settings.port)
        gatewaySettings.maxConnections = WaitingRoom.maxRequests
        // In a rush, a connection that is closed for being idle is opened again a moment later.
        gatewaySettings.maxIdlePerInstance = 4 * WaitingRoom.maxRunning
        // Parking saves memory in a flash sale, but costs system calls for every request.
        gatewaySettings.parkingThreshold = 4 * WaitingRoom.maxRunning
        gatewaySettings.connectsInProcess = true
        gatewaySettings.eventLoopGroup = MultiThreadedEventLoopGroup.singleton.next()
        gatewaySettings.mutualTLS = gatewayMember?.tls
        gatewaySettings.cors = try Self.cors(for: settings.corsOrigins)
        // Every change here needs a token or a password, and OAuth clients may post to the login form.
        (gatewaySettings.allowedHosts, gatewaySettings.allowedOrigins) = (["*"], ["*"])
        gateway =
            settings.parts.contains(.gateway)
            ? Gateway(
                routes: Self.routes, directory: directory, settings: gatewaySettings,
                health: .checking(appData.databases),
                logger: logger) : nil
        let publicURL = PublicURL(settings, gateway: gateway)
        var (members, eventLogs) = ([ShopMember](), [EventLog]())
        var additions = ConsoleAdditions(settings: controls.settings)
        for part in ShopPart.services where settings.parts.contains(part) {
            for name in settings.names(of: part) {
                let instance = ShopInstance(
                    part: part, id: name, host: settings.internalHost, port: settings.internalPort)
                let member = mesh?.member(part)
                var platform = ShopPlatform(
                    instance: instance, store: store, directory: directory, client: client(member), stored: data[part],
                    clock: clock, logger: logger, controls: controls, settings: settings, publicURL: publicURL)
                (platform.caches, platform.mesh, platform.site) = (caches, member, site)
                platform.credentials = credentials
                if part == .mail, settings.hasEventLog {
                    let log = try await EventLog(
                        of: instance, in: settings.data, store: store, certificate: credentials?.certificate,
                        logger: logger)
                    platform.eventLog = log
                    eventLogs.append(log)
                }
                for log in eventLogs { platform.localBrokers[log.instance.id] = log.broker }
                if part == .dashboard {
                    let pages = try ShopPages(platform)
                    (platform.pages, additions.sections) = (pages, [pages])
                }
                members.append(ShopMember(instance, host: try await part.makeHost(platform)))
            }
        }
        (self.members, self.eventLogs, consoleAdditions) = (members, eventLogs, additions)
    }

    /// What runs, in the order of the start; it stops in the opposite order.
    var services: [any Service] {
        var services: [any Service] = [store, directory]
        services += [appData.maintenance] + controls.services + caches.services
        services += (mesh?.services ?? []) + (gatewayMember.map { [$0] } ?? [])
        if let site { services.append(site.network) }
        services += members as [any Service]
        if let door { services.append(door) }
        if let gateway {
            services.append(GatewayAfter(members: members, mesh: gatewayMember, directory: directory, gateway: gateway))
        }
        return services
    }

    /// Lets go of the data folder, after the end of all services.
    func close() async {
        if let store = store as? EmbeddedStore { await store.close() }
        await appData.close()
        for log in eventLogs { await log.broker.close() }
        tenancy?.release()
    }

    /// Returns when every instance has registered itself, is known, and the gateway listens.
    func waitUntilReady() async throws {
        for member in members { try await member.host.waitUntilReady() }
        _ = try await gateway?.boundAddress
    }

    /// Sessions are tokens in a header, so that no page needs cookies here.
    static func cors(for origins: [String]) throws(GatewayError) -> CORSPolicy? {
        guard !origins.isEmpty else { return nil }
        return try CORSPolicy(
            origins: origins, methods: ["GET", "HEAD", "POST", "DELETE"],
            headers: ["Authorization", "Content-Type", "If-Match", IdempotencyKey.headerName],
            exposedHeaders: ["ETag", "Location", "Retry-After"])
    }

    static let routes = [
        GatewayRoute(.exact("/"), to: "dashboard", methods: ["GET", "HEAD"]),
        GatewayRoute(.exact("/sale"), to: "dashboard", methods: ["GET", "HEAD"]),
        GatewayRoute(.prefix("/users"), to: "user"),
        GatewayRoute(.prefix("/auth"), to: "auth"),
        GatewayRoute(.exact("/.well-known/jwks.json"), to: "auth"),
        GatewayRoute(.prefix("/oauth"), to: "auth"),
        GatewayRoute(.exact(AuthorizationServer.Path.metadata), to: "auth"),
        GatewayRoute(.prefix("/products"), to: "inventory"),
        GatewayRoute(.prefix("/cart"), to: "cart"),
        // The one route that knows an `Idempotency-Key`; see `OrderRoutes`.
        GatewayRoute(.exact("/orders"), to: "order", methods: ["POST"], honoursIdempotencyKey: true),
        GatewayRoute(.prefix("/orders"), to: "order"),
        GatewayRoute(.exact(ShopSite.path), to: "order", methods: ["GET", "HEAD"]),
    ]
}

/// Opens the door once everybody is in: the gateway listens when all instances of this process are registered.
private struct GatewayAfter: Service {
    let members: [ShopMember]
    let mesh: MeshMember?
    let directory: ServiceDirectory
    let gateway: Gateway

    func run() async throws {
        let isOpen = await cancelWhenGracefulShutdown {
            do {
                for member in members { try await member.host.waitUntilReady() }
                try await mesh?.waitUntilReady()
                try await directory.waitUntilReady()
                return true
            } catch {
                return false
            }
        }
        if isOpen { try await gateway.run() }
    }
}
