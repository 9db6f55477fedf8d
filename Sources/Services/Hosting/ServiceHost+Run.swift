import ApusChannels
import ApusCoordination
import ApusHTTP
import ApusNet
import ApusOTLP
import ApusObservability
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusRuntime
import Foundation
import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
public import ServiceLifecycle
public import UnixSignals

extension ServiceHost {
    /// The maximum number of connections waiting to be accepted. It is high because a dropped connection attempt is
    /// only retried after a second, which is long enough for a gateway to regard the instance as down.
    private static let listenBacklog = 4_096

    /// Serves until graceful shutdown.
    ///
    /// - Throws: `HostError` when it cannot listen or use its certificates, or the error of one of its services.
    public func run() async throws {
        live.beginLogging()
        watchConsumers()
        let logger = logger
        for warning in settings.warnings {
            logger.warning("invalid setting", metadata: ["setting": "\(warning)"])
        }
        if ownStore != nil, settings.processVariables.namesControlPlane {
            logger.warning(
                "APUS_ENDPOINTS is ignored because this host has no store, so other services cannot find it",
                metadata: [
                    "fix": "pass EtcdStore.fromEnvironment() of ApusEtcd as `store:`, and to runService(beside:)"
                ])
        }

        let metrics = metrics.registry
        let registry: ServiceRegistry =
            settings.sharedRegistry
            ?? ServiceRegistry(store: store, leaseTTLSeconds: settings.leaseTTLSeconds, logger: logger)
        let simulated = (Simulation.world as? any SimulatedListener).map { SimulatedPort(host: self, listener: $0) }
        let share: PrivatePortShare?
        do {
            share = try await PrivatePortShare(of: self)
        } catch {
            failReadiness(error)
            throw error
        }
        defer { share?.release() }
        let server: any Service =
            if let simulated { simulated } else { try await server(on: share, metrics: metrics, logger: logger) }
        let rpcPort = hasRPCPort && simulated == nil ? try rpcServer(on: share, metrics: metrics, logger: logger) : nil
        defer { rpcPort?.local.close() }
        let registration = HostRegistration(
            host: self, local: rpcPort?.local, privateName: share?.name, registry: registry, logger: logger)

        // The services stop in reverse order: first the registration, then the server, then the server's dependencies.
        var all: [any Service] = []
        if let ownStore { all.append(ownStore) }
        if settings.sharedRegistry == nil { all.append(registry) }
        all += [config, SettingsFollower(host: self)]
        for pair in settings.tls?.certificates ?? [] {
            all.append(ReloadHandler(certificate: pair.chainFile, key: pair.keyFile))
        }
        if let mesh = settings.mesh { all.append(OwnedService(service: mesh.member, origin: origin)) }
        all += services.map { OwnedService(service: watched($0), origin: origin, after: settings.mesh) }
        if let rpcPort {
            // Pair the HTTP and RPC servers, so that they drain concurrently.
            all.append(ServicePair(first: server, second: rpcPort))
        } else {
            all.append(server)
        }
        // Nobody looks up the host of operators, which has no address of its own.
        if !settings.servesOperators { all.append(registration) }
        do {
            let group: ServiceGroup = ServiceGroup(configuration: .init(services: all.named, logger: logger))
            // Keep handlers from inheriting the task-local `PartitionRoute.current`, which would direct all their calls
            // to one partition. If it is nil already, skip `withValue`, which would slow down task creation.
            if PartitionRoute.current == nil {
                try await group.run()
            } else {
                try await PartitionRoute.$current.withValue(nil) { try await group.run() }
            }
            failReadiness(CancellationError())
        } catch {
            failReadiness(error)
            throw error
        }
    }

    var origin: SharedOrigin { SharedOrigin(service: name, instance: id) }

    private func failReadiness(_ error: any Error) {
        address.fail(error)
        rpcAddress.fail(error)
        registered.fail(error)
    }

    /// Runs the host as the only service of its process. Sets up logging, metrics and telemetry export (from the
    /// `OTEL_…` variables), then serves until SIGTERM or SIGINT. SIGHUP calls the `ReloadHandler`s, as in `runServer`.
    ///
    /// If a service fails, the process prints one line and exits with status 1. Call `run()` to handle the error instead.
    ///
    /// - Parameter others: services that the host depends on, such as a store. They start with it, and stop after it.
    /// - Throws: the error of a service, only if the calling task is cancelled.
    public func runService(
        beside others: [any Service] = [], gracefulShutdownSignals: [UnixSignal] = [.sigterm, .sigint]
    ) async throws {
        watchForgottenParts()
        claim.takePrecedence()
        ApusObservability.bootstrap(service: name, instance: id, logLevel: settings.logLevel)
        var configuration = ServiceGroupConfiguration(
            services: TelemetryExporter.fromEnvironment() + others.map(watched) + [self],
            gracefulShutdownSignals: gracefulShutdownSignals,
            logger: Logger(label: "apus.host"))
        // Draining is limited by `drainTimeout`. This longer limit cancels a service that does not stop at all.
        configuration.maximumGracefulShutdownDuration =
            settings.deregistrationDelay + settings.drainTimeout + .seconds(10)
        let group = ServiceGroup(configuration: configuration)
        do {
            guard !gracefulShutdownSignals.contains(.sighup) else { return try await group.run() }
            try await HangupSignal.handling(logger: logger) { try await group.run() }
        } catch {
            if Task.isCancelled { throw error }
            // Swift treats an error that leaves `main` as a crash, and prints a backtrace of every thread.
            let text: String = ErrorText.describe(error).split(whereSeparator: \.isNewline).joined(separator: " ")
            JSONLogHandler.standardError(Array("Error: \(text)\n".utf8))
            exit(1)
        }
    }

    private func server(on share: PrivatePortShare?, metrics: PrometheusRegistry, logger: Logger) async throws
        -> DrainingServer
    {
        let settings: HostSettings = claim.resolvingPort(of: settings)
        let requestMetrics = RequestMetrics(origin: origin, registry: metrics)
        recorder.begin(PolicyMetrics(policy.name, logger: logger, factory: metrics))
        let responder = ServiceResponder(self, metrics: requestMetrics)
        let tls = try tlsFront(logger: logger)
        let channel = ServiceChannel(responder: responder, tls: tls, connections: connections, logger: logger)
        // A gateway in this process can connect in memory instead of through a socket. Offer that only if TLS and the
        // mesh are off, and if handlers may start on the event loop.
        let offersMemory: Bool = channel.startsOnEventLoop && tls == nil && settings.mesh == nil
        let inProcess: InProcessListener? =
            offersMemory || share != nil ? InProcessListener(channel, all: connections, logger: logger) : nil
        if let share, let inProcess {
            return DrainingServer(
                server: share.httpServer(inProcess, responder: responder, offersMemory: offersMemory),
                inProcess: inProcess, channel: channel, settings: settings, connections: connections, logger: logger)
        }
        let limit = DeferredConnectionLimit(ConnectionLimit(settings.maxConnections, logger: logger), logger: logger)
        // Connections use the logger of `channel`, and `limit` logs the errors of the listener.
        let silent = Logger(label: logger.label) { _ in SwiftLogNoOpLogHandler() }
        let server = Server(
            childChannelSetup: channel,
            configuration: ServerConfiguration(
                address: .hostname(settings.host, port: settings.port), backlog: Self.listenBacklog,
                availableConnectionsDelegate: limit),
            onServerRunning: { [address, host = settings.host] channel in
                await limit.install(in: channel)
                let local = channel.localAddress
                logger.info("Server started and listening on \(host):\(local?.port ?? 0)")
                if let local { inProcess?.open(at: local) }
                address.send(ServiceAddress(host: local?.ipAddress ?? host, port: local?.port ?? 0, isTLS: tls != nil))
            },
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: silent)
        return DrainingServer(
            server: server, inProcess: inProcess, channel: channel, settings: settings, connections: connections,
            logger: logger
        )
    }

    func tlsFront(logger: Logger) throws -> TLSFront? {
        do {
            guard settings.tls == nil || settings.mesh == nil else {
                throw HostError(
                    message: "in the mesh, the certificate comes from its authority: unset `tls`", cause: nil)
            }
            return try settings.tls.map { try TLSFront($0, logger: logger) }
        } catch {
            let error = HostError(message: "cannot set up TLS: \(ErrorText.describe(error))", cause: error)
            failReadiness(error)
            throw error
        }
    }
}

/// Runs a background service of the host, and labels its spans, logs and calls with the host's name and instance ID.
private struct OwnedService: Service, CustomStringConvertible {
    let service: any Service
    let origin: SharedOrigin
    /// The service mesh to wait for before `service` starts, because outgoing calls need the mesh's certificate.
    var after: HostMesh?

    var description: String { service.logName }

    func run() async throws {
        if let after {
            do { try await cancelWhenGracefulShutdown(after.waitUntilReady) } catch is CancellationError { return }
        }
        try await SharedOrigin.$current.withValue(origin) { try await service.run() }
    }
}

/// The error that is thrown when a host cannot start.
public struct HostError: Error, CustomStringConvertible {
    /// The reason, and what the operator can change.
    public let message: String
    public let cause: (any Error)?

    public var description: String { message }
}

extension ULID {
    static func fresh() -> ULID {
        var random = SystemRandomNumberGenerator()
        return ULID(unixMilliseconds: UInt64(max(0, Date().timeIntervalSince1970 * 1000)), using: &random)
    }
}
