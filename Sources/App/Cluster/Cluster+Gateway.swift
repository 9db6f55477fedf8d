import ApusApp
import ApusGateway
import ApusMesh
import ApusObservability
import ApusPrimitives
import ApusTraffic
import NIOCore
import NIOPosix
import ServiceLifecycle

extension Cluster {
    func gatewaySettings(for plan: RunPlan) throws -> GatewaySettings {
        let port: HostSettings = plan.port
        guard port.rpcPort == nil else { throw AppError.invalid("APUS_RPC_PORT: a gateway has only an HTTP port") }
        var settings: GatewaySettings = .passingAll
        settings.listeners = [
            GatewayListener(name: GatewayPolicy.listener, host: port.host, port: port.port, tls: port.tls)
        ]
        // The ports behind it check the origin.
        settings.allowedOrigins = ["*"]
        settings.maxHeaderBytes = port.maxHeaderBytes
        settings.maxTargetBytes = port.maxTargetBytes
        settings.drainTimeout = port.drainTimeout
        settings.shutdownDelay = port.deregistrationDelay
        settings.trustForwarded = port.trustedProxies > 0
        settings.idleTimeout = port.idleTimeout
        settings.allowedHosts = port.allowedHosts
        settings.metricsToken = port.metricsToken
        settings.acceptsMirroredWrites = port.acceptsMirroredWrites
        settings.maxConnections = port.maxConnections
        settings.connectsInProcess = true
        settings.eventLoopGroup = MultiThreadedEventLoopGroup.singleton.next()
        try configureGateway(&settings, plan.variables)
        return settings
    }

    /// Adds the ports behind the gateway, and returns the gateway if this process runs it.
    func addGateway(to process: inout RunningProcess) async throws -> Gateway? {
        let runtime: AppRuntime = process.assembly.runtime
        let hosts: [ServiceHost] = try await addPublicHosts(to: &process)
        guard process.plan.parts.contains(RunPlan.gateway) else { return nil }
        var settings: GatewaySettings = try gatewaySettings(for: process.plan)
        settings.mutualTLS = (runtime.mesh?.own as? MeshMember)?.tls
        settings.installationSecret = runtime.secret
        let policy: GatewayPolicy = try await GatewayPolicy(of: process.plan.app) { component in
            let name: String = RunPlan.publicName(of: component)
            return UpstreamCluster(name: name, source: .registry(service: name, labels: [:]))
        }
        let gateway = Gateway(
            policy: policy, directory: runtime.directory, settings: settings, metrics: ApusObservability.current,
            health: Self.health(of: runtime), logger: runtime.logger)
        try runtime.immediateContext.cluster.gateway.withLock { $0 = gateway }
        let service: any Service = gateway.starting {
            try await runtime.mesh?.own.waitUntilReady()
            for host in hosts { try await host.waitUntilReady() }
        }
        process.services.append(runtime.whenReady(service))
        return gateway
    }

    /// Gives the public routes of each component a host on the private port, so that the gateway finds it by its name.
    private func addPublicHosts(to process: inout RunningProcess) async throws -> [ServiceHost] {
        let runtime: AppRuntime = process.assembly.runtime
        let document: [UInt8] = try await process.plan.app.openAPIDocument(secrets: .current)
        var hosts: [ServiceHost] = []
        for context in process.assembly.contexts {
            let (instance, name) = (context.instance, RunPlan.publicName(of: context.instance.component))
            var settings: HostSettings = process.plan.port
            // The gateway appends to X-Forwarded-For, by which requests are limited.
            settings.trustedProxies += 1
            (settings.host, settings.port, settings.tls) = (instance.host, 0, nil)
            (settings.rpcPort, settings.advertisedHost, settings.openAPIDocument) = (nil, nil, document)
            settings.privatePort = runtime.privatePort
            settings.deregistrationDelay = runtime.settings.host.deregistrationDelay
            runtime.mesh?.member(name).joinHost(&settings)
            let id: String = name + instance.id.dropFirst(instance.component.count)
            hosts.append(try process.publicHost(name, id: id, of: [context], settings: settings))
        }
        process.services += hosts.map(runtime.whenReady)
        process.announcements.append { [hosts] in
            for host in hosts { try await host.waitUntilReady() }
            return ""
        }
        return hosts
    }

    private static func health(of runtime: AppRuntime) -> HealthRegistry {
        // The keys of other partitions are served while one server is down.
        let health: HealthRegistry = .checking(runtime.data.isPartitioned ? [] : runtime.data.databases)
        for (host, context) in zip(runtime.hosts, runtime.contexts) where !context.parts.handlers.isEmpty {
            health.register(host.id) { [checks = host.health, name = "\(host.name) consumers"] in
                await checks.report(.readiness).entries.first { $0.name == name }?.status ?? .up
            }
        }
        return health
    }
}
