import ApusChannels
import ApusGRPC
import ApusObservability
import ApusRPC
import ApusResilience
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle

extension ServiceHost {
    /// Returns the host's RPC services for the protocol `wire`, wrapped in authentication, admission and metrics.
    func services(by wire: String, metrics: RequestMetrics) -> [RPCService] {
        let authenticate: Caller.Authenticate? =
            wire == CallResponder.inProcess ? settings.authenticate : CallerKey.remembering(settings.authenticate)
        return admitting(rpc.map { $0.authenticating(by: authenticate) }, by: wire, metrics: metrics)
    }

    /// Wraps each call of `services` in admission and metrics.
    func admitting(_ services: [RPCService], by wire: String, metrics: RequestMetrics) -> [RPCService] {
        let logger: Logger = logger
        return services.map { service in
            service.withinEach(method: { method in
                CallResponder(
                    method, wire: wire, settings: live, policy: policy, admission: admission(of: .call(method.name)),
                    errors: errors, metrics: metrics, logger: logger)
            })
        }
    }

    /// Creates the RPC port's server. HTTP/2 is served as gRPC, and other protocols are detected by their first bytes.
    func rpcServer(on share: PrivatePortShare?, metrics: PrometheusRegistry, logger: Logger) throws -> RPCPort {
        let requestMetrics = RequestMetrics(origin: origin, registry: metrics)
        func services(by wire: String) -> [RPCService] { self.services(by: wire, metrics: requestMetrics) }

        var server = GRPCServerSettings(host: settings.host, port: settings.rpcPort ?? 0)
        server.sharedAddress = share?.address
        server.eventLoopGroup = MultiThreadedEventLoopGroup.singleton
        server.maxReceiveBytes = settings.maxBodyBytes
        server.maxConnections = settings.maxConnections
        server.drainTimeout = settings.drainTimeout
        let mesh = settings.mesh
        server.mutualTLS = mesh?.tls
        server.tlsFront = try tlsFront(logger: logger)
        if settings.callsOnEventLoop { server.handlers = .eventLoop }
        // The handshake includes waiting for the client's first bytes. Go's net/rpc clients send nothing until their
        // first call, so a short handshake timeout would disconnect them.
        server.handshakeTimeout = settings.stallTimeout

        var limits = NetRPCSettings()
        limits.maxMessageBytes = settings.maxBodyBytes
        // A connection stops reading once it has `maxCalls` calls in progress. Keep that number below the host's
        // minimum concurrency limit, so that a burst from one client is slowed down instead of rejected.
        limits.maxCalls = max(1, settings.minConcurrentRequests * 3 / 4)
        limits.stalledOutputTimeout = settings.readTimeout
        limits.handlersOnEventLoop = settings.callsOnEventLoop
        let netRPC = perConnection(services(by: "net-rpc")) { [limits] in
            NetRPCServer($0, settings: limits, logger: logger)
        }
        let jsonRPC = perConnection(settings.servesJSONRPC ? services(by: "json-rpc") : []) { JSONRPCResponder($0) }
        var frameLimits = FrameSettings()
        frameLimits.maxMessageBytes = settings.maxBodyBytes
        frameLimits.stalledOutputTimeout = settings.readTimeout
        frameLimits.idleTimeout = settings.idleTimeout
        frameLimits.handlersOnEventLoop = settings.callsOnEventLoop
        let frames = perConnection(services(by: "frames")) { [frameLimits] in
            FrameServer($0, settings: frameLimits, logger: logger)
        }

        var (grpc, middleware) = (
            services(by: "grpc"), [GRPCTracing.carrying, GatewayRules.ReflectionGuard()] as [any GRPCServerMiddleware]
        )
        middleware.append(GatewayGuard(settings, services: rpc))
        if settings.needsRequestRules { grpc = grpc.map { $0.within(RequestRules(settings: settings)) } }
        if let mesh {
            grpc = grpc.map { $0.within(HostMesh.CallGuard(mesh: mesh)) }
            middleware.append(HostMesh.StandardGuard(mesh: mesh, declared: Set(rpc.map(\.name))))
        }

        return RPCPort(
            server: GRPCServer(
                services: try grpcServices(grpc, logger), settings: server,
                middleware: middleware,
                otherwise: { [live] channel in
                    let settings = live.current
                    let chooser = PlainWireChooser(maxBytes: settings.maxBodyBytes) { wire, channel in
                        switch wire {
                        case .frames: try frames(channel).serve(channel)
                        case .netRPC: try netRPC(channel).serve(channel)
                        case .jsonRPC: try Self.serve(jsonRPC(channel), on: channel, settings, logger)
                        }
                    }
                    try channel.pipeline.syncOperations.addHandler(chooser)
                }, logger: logger),
            local: LocalEndpoint(services(by: CallResponder.inProcess)), drainTimeout: settings.drainTimeout,
            wanted: ServiceAddress(host: settings.host, port: server.port), address: rpcAddress, share: share)
    }

    /// Returns a function that provides the server for a connection. All connections share one server, unless its
    /// middleware needs the peer's address or mesh identity.
    private func perConnection<Server: Sendable>(
        _ services: [RPCService], _ make: @escaping @Sendable ([RPCService]) -> Server
    ) -> @Sendable (any NIOCore.Channel) throws -> Server {
        if settings.mesh == nil, !settings.needsRequestRules { return { [shared = make(services)] _ in shared } }
        return { [settings] channel in
            var wrapped: [RPCService] = services
            if settings.needsRequestRules {
                wrapped = wrapped.map { $0.within(RequestRules(settings: settings, peer: channel.remoteAddress)) }
            }
            if let mesh: HostMesh = settings.mesh {
                guard let peer = MutualPeer.of(channel) else { throw ChannelError.ioOnClosedChannel }
                wrapped = wrapped.map { $0.within(HostMesh.CallGuard(mesh: mesh, peer: peer)) }
            }
            return make(wrapped)
        }
    }

    /// Converts `services` to gRPC, skipping and logging any that protobuf cannot express. Adds health, and reflection unless the port is private.
    private func grpcServices(_ services: [RPCService], _ logger: Logger) throws -> [GRPCService] {
        var (all, described): ([GRPCService], [RPCService]) = ([], [])
        for service in services {
            do {
                all.append(
                    try GRPCService(service, bindsHead: settings.needsRequestRules, tokenPlaces: settings.tokenPlaces))
                described.append(service)
                rpcHealth.set(service.name, isServing: true)
            } catch {
                logger.warning(
                    "a service cannot be called by gRPC",
                    metadata: ["rpc_service": "\(service.name)", "reason": "\(error)"])
            }
        }
        all.append(rpcHealth.service)
        guard settings.privatePort == nil else { return all }
        // If building the descriptors fails, reflection omits the message types. The methods remain callable.
        let descriptors = (try? ProtoFiles(described).descriptors).map { [$0] } ?? []
        let reflection = try GRPCReflection(services: all, descriptors: [StandardDescriptors.bytes] + descriptors)
        return all + reflection.services
    }

    static func serve(
        _ responder: JSONRPCResponder, on channel: any NIOCore.Channel, _ settings: HostSettings, _ logger: Logger
    ) throws {
        let errors = ErrorMapper(translate: settings.translateError)
        // Allow half-closure, because tools like `nc` close their sending side before they read the response.
        try channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true)
        try channel.pipeline.syncOperations.addHandlers(
            IdleStateHandler(allTimeout: TimeAmount(settings.idleTimeout)),
            JSONRPCConnection(
                responder, maxBytes: settings.maxBodyBytes, timeout: settings.requestTimeout,
                onEventLoop: settings.callsOnEventLoop
            ) { errors.problem(of: $0, thrownBy: $1, logger: logger) })
    }
}

struct RPCPort: Service {
    let server: GRPCServer
    let local: LocalEndpoint
    let drainTimeout: Duration
    let wanted: ServiceAddress
    let address: Signal<ServiceAddress>
    let share: PrivatePortShare?

    func run() async throws {
        guard let share else { return try await serve() }
        try await share.servingRPC({ server.accept($0) }, during: serve)
    }

    private func serve() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                // Ignore a failure to bind here, because `server.run` throws the same error.
                guard let bound = try? await server.boundAddress else { return }
                address.send(ServiceAddress(host: bound.ipAddress ?? wanted.host, port: bound.port ?? 0))
            }
            group.addTask {
                try? await gracefulShutdown()
                local.close()
                try? await Deadline.within(drainTimeout) {
                    try await local.waitUntilDrained()
                }
            }
            do {
                try await server.run()
            } catch let error where error is IOError || error is SocketAddressError {
                throw HostError(error, listeningOn: wanted)
            }
        }
    }
}

/// Runs two services as one, so that they shut down concurrently.
struct ServicePair: Service {
    let first: any Service
    let second: any Service

    func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await first.run() }
            group.addTask { try await second.run() }
            for try await _ in group {}
        }
    }
}
