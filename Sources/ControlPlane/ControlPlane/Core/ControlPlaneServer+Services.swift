import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusNode
import NIOCore
import NIOPosix
import ServiceLifecycle

extension ControlPlaneServer {
    /// Returns the services that run beside the node, in start order. They stop in reverse order.
    func services(of member: LocalMember, _ watches: WatchHub, _ leases: LeaseManager) -> [any Service] {
        let monitor = LeaderMonitor(node: member.node, interval: settings.electionTimeout)
        let reconciler = MembershipReconciler(member: member)
        // All ports share one memory budget for the requests and responses that they buffer.
        let memory = GRPCMemoryBudget(limitBytes: settings.maxHeldBytes)
        // As in etcd, the health check reports SERVING even without a leader, once the member has joined the cluster.
        let health = GRPCHealth()
        let stopping = Signal<Void>()
        let quota = WriteQuota(member: member)
        let recipes = ConcurrencyRecipes(member: member, hub: watches)
        let all = [
            KVService(member: member, quota: quota, memory: memory).service,
            WatchService(member: member, hub: watches, monitor: monitor).service,
            LeaseService(member: member, manager: leases, quota: quota, monitor: monitor, stopping: stopping).service,
            LockService(member: member, recipes: recipes).service,
            ElectionService(member: member, recipes: recipes, monitor: monitor).service,
            AccessControlService(
                member: member, tokens: member.tokens, passwords: PasswordWorker(cost: settings.bcryptCost)
            ).service,
            ClusterService(member: member, reconciler: reconciler).service,
            MaintenanceService(member: member, monitor: monitor).service,
            health.service,
        ]
        let gate = MemberGate(member: member, monitor: monitor, methods: GRPCLocalServices(all))
        let durations = settings.measuresCalls ? [CallDurations(all)] : []
        let middleware: [any GRPCServerMiddleware] = durations + [GRPCTracing.etcd, CallMetrics(all), gate]
        let frontend = HTTPFrontend(
            member, watches: watches, memory: memory,
            services: settings.servesGateway ? all.behind(gate, once: joined) : nil)
        let pages = HTTPFrontend(member, watches: watches, memory: memory, services: nil)
        let servers =
            clientURLs.map { server($0, all, middleware, frontend, memory) }
            + metricsURLs.map { server($0, [], [], pages, memory) }
        let regular: [any Service] = [
            monitor, AutoCompactor(member: member), Announcement(member: member, joined: joined), reconciler,
            CorruptionCheck(member: member),
        ]
        let last: [any Service] = [
            Listening(servers: servers, listening: listening, joined: joined),
            PeriodicTasks(member: member, watches: watches, leases: leases, health: health, stopping: stopping),
        ]
        return regular + servers + last
    }

    private func server(
        _ url: ServiceURL, _ services: [GRPCService], _ middleware: [any GRPCServerMiddleware],
        _ frontend: HTTPFrontend, _ memory: GRPCMemoryBudget
    ) -> GRPCServer {
        var server = GRPCServerSettings(
            host: url.listeningHost(beside: clientURLs + metricsURLs), port: url.port)
        if url.isUnix { server.unixSocketPath = url.host }
        if url.scheme.isSecure {
            server.tls = settings.clientTLS
            server.acceptsClient = settings.acceptsClient
        }
        server.holdsConnections = true
        server.eventLoopGroup = MultiThreadedEventLoopGroup.singleton
        server.maxReceiveBytes = settings.maxRequestBytes + 512 << 10
        server.memory = memory
        server.maxConnections = settings.maxConnections
        server.minimumPingInterval = settings.minimumPingInterval
        server.keepaliveInterval =
            settings.keepaliveInterval == .zero ? .seconds(1 << 30) : settings.keepaliveInterval
        server.keepaliveTimeout = settings.keepaliveTimeout
        server.drainTimeout = .seconds(5)
        server.http2.maxConcurrentStreams = settings.maxConcurrentStreams
        return GRPCServer(
            services: services, settings: server, middleware: middleware, otherwise: { try frontend.configure($0) },
            logger: logger)
    }
}

/// Reports the listening address once all servers listen. Admits gRPC clients once this member has joined the cluster.
private struct Listening: Service {
    let servers: [GRPCServer]
    let listening: Signal<SocketAddress>
    let joined: Signal<Void>

    func run() async throws {
        var first: SocketAddress?
        for server in servers {
            let address = try await server.boundAddress
            first = first ?? address
        }
        if let first { listening.send(first) }
        if (try? await cancelWhenGracefulShutdown({ try await joined.value })) != nil {
            for server in servers { server.releaseConnections() }
        } else if !Task.isCancelled {
            // The server is shutting down before it has joined the cluster. Requests to its JSON API may still be
            // waiting for `joined`. Fail the signal, so that those requests end and do not delay the shutdown.
            joined.fail(NodeError(.stopped, "the server has stopped"))
        }
        try await gracefulShutdown()
    }
}
