import ApusApp
import ApusGateway
import ApusMesh
import ApusObservability
import ApusPrimitives
import ApusTraffic
import NIOCore
import NIOPosix

extension Cluster {
    /// Returns the name under which the public port of a component registers behind a gateway.
    static func publicName(of component: String) -> String { "\(component)-public" }

    func gatewaySettings(for plan: RunPlan) throws -> GatewaySettings {
        var settings: GatewaySettings = routes == nil ? .passingAll : GatewaySettings()
        settings.listeners = [
            GatewayListener(name: GatewayPolicy.listener, host: plan.port.host, port: plan.port.port, tls: plan.port.tls)
        ]
        if routes == nil { settings.allowedOrigins = ["*"] }
        settings.allowedHosts = plan.port.allowedHosts
        settings.maxConnections = plan.port.maxConnections
        settings.connectsInProcess = true
        settings.eventLoopGroup = MultiThreadedEventLoopGroup.singleton.next()
        try configureGateway(&settings, plan.variables)
        return settings
    }

    /// Adds the ports behind the gateway, and returns the gateway if this process runs it.
    func addGateway(to process: inout RunningProcess) async throws -> Gateway? {
        let runtime: AppRuntime = process.assembly.runtime
        if routes == nil { try await addPublicHosts(to: &process) }
        guard process.plan.parts.contains(RunPlan.gateway) else { return nil }
        var settings: GatewaySettings = try gatewaySettings(for: process.plan)
        settings.mutualTLS = (runtime.mesh?.own as? MeshMember)?.tls
        let gateway: Gateway
        if let routes {
            gateway = Gateway(
                routes: routes, directory: runtime.directory, settings: settings, health: Self.health(of: runtime),
                logger: runtime.logger)
        } else {
            let upstreams = try await process.plan.app.describe().components.map {
                let name: String = Self.publicName(of: $0.name)
                return ($0.routes, UpstreamCluster(name: name, source: .registry(service: name, labels: [:])))
            }
            gateway = Gateway(
                policy: try GatewayPolicy(forwarding: upstreams, hasDocument: true), directory: runtime.directory, settings: settings,
                metrics: ApusObservability.current, logger: runtime.logger)
        }
        try runtime.immediateContext.cluster.boundPort.withLock { $0 = { try await gateway.boundAddress.port } }
        process.services.append(runtime.whenReady(gateway.starting { try await runtime.mesh?.own.waitUntilReady() }))
        return gateway
    }

    /// Gives each component a public port of its own on the private address, so that the gateway finds it by its name.
    private func addPublicHosts(to process: inout RunningProcess) async throws {
        let runtime: AppRuntime = process.assembly.runtime
        var variables: AppVariables = process.plan.variables
        // The gateway appends to X-Forwarded-For, by which requests are limited.
        variables.values["APUS_TRUSTED_PROXIES"] = "\(1 + (try variables.number("APUS_TRUSTED_PROXIES", in: 0...99) ?? 0))"
        let document: [UInt8] = try await process.plan.app.openAPIDocument()
        var hosts: [ServiceHost] = []
        for context in process.assembly.contexts {
            let (instance, name) = (context.instance, Self.publicName(of: context.instance.component))
            var settings: HostSettings = try process.plan.publicHost(with: variables)
            (settings.host, settings.port, settings.tls) = (instance.host, 0, nil)
            (settings.rpcPort, settings.advertisedHost, settings.openAPIDocument) = (nil, nil, document)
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
