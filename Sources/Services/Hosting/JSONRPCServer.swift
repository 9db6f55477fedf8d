import ApusChannels
import ApusNet
import ApusObservability
import ApusPrimitives
public import ApusRPC
import ApusResilience
public import Logging
import NIOCore
import NIOPosix
public import ServiceLifecycle

/// Serves `RPCService`s by JSON-RPC 2.0 over TCP. Requests are consecutive JSON texts, optionally separated by
/// newlines. Each response ends with a newline, and is sent as soon as it is ready.
///
/// Run it beside a `ServiceHost`, or as one of the host's `services`. It has no middleware, concurrency limit or TLS;
/// `HostSettings.rpcPort` has them.
public struct JSONRPCServer: Service {
    private let responder: JSONRPCResponder
    private let settings: HostSettings
    private let logger: Logger
    private let address = Signal<ServiceAddress>()
    private let connections = OpenConnections()

    /// - Parameter settings: the server uses `host`, `port`, `maxBodyBytes` (per JSON text), `maxConnections`,
    ///   `requestTimeout` (per call), `rateLimit` (each call of a batch counts), `authenticate`,
    ///   `callsOnEventLoop`, `idleTimeout` and `drainTimeout`.
    public init(
        _ services: [RPCService], settings: HostSettings = HostSettings(),
        logger: Logger = Logger(label: "apus.jsonrpc")
    ) {
        var services: [RPCService] = services.map { $0.authenticating(by: settings.authenticate) }
        if let rate = settings.rateLimit {
            let limit = CallRateLimit(policy: ResiliencePolicy("json-rpc", .init(rateLimit: rate)))
            services = services.map { $0.within(limit) }
        }
        responder = JSONRPCResponder(services)
        self.settings = settings.clamped
        self.logger = logger.lateBound
    }

    /// The address on which the server listens. Reading it waits until the server has bound its port.
    ///
    /// - Throws: the error of `run` if it could not listen, or `CancellationError`.
    package var boundAddress: ServiceAddress {
        get async throws { try await address.value }
    }

    /// Serves until graceful shutdown, and then until the calls under way have ended.
    ///
    /// - Throws: `HostError` when it cannot listen, or if the settings ask for TLS or the mesh.
    public func run() async throws {
        guard settings.tls == nil, settings.mesh == nil else {
            let failure = HostError(
                message: "a JSONRPCServer has neither TLS nor the mesh: use the `rpcPort` of a host", cause: nil)
            address.fail(failure)
            throw failure
        }
        let listener: any NIOCore.Channel
        do {
            listener = try await bootstrap.bind(host: settings.host, port: settings.port).get()
        } catch {
            let failure = HostError(
                message: "cannot listen on \(settings.host):\(settings.port): \(ErrorText.reason(error))", cause: error)
            address.fail(failure)
            throw failure
        }
        address.send(ServiceAddress(host: settings.host, port: listener.localAddress?.port ?? settings.port))
        try? await gracefulShutdown()
        try? await listener.close()
        connections.quiesce()
        let end = ContinuousClock.now + settings.drainTimeout
        while connections.count > 0, ContinuousClock.now < end, !Task.isCancelled {
            try? await Task.sleep(for: .milliseconds(5))
        }
        connections.closeAll()
    }

    private var bootstrap: ServerBootstrap {
        let limit = ConnectionLimit(settings.maxConnections, logger: logger)
        return Listener.bootstrap(limit: limit) { [connections, settings, responder, logger] channel in
            connections.add(channel)
            try ServiceHost.serve(responder, on: channel, settings, logger)
        }
    }
}

private struct CallRateLimit: RPCMiddleware {
    let policy: ResiliencePolicy

    func run<T: Sendable>(_: RPCSignature, _ call: @escaping @Sendable () async throws -> T) async throws -> T {
        do { return try await policy.run { _ in try await call() } } catch let rejection as ResilienceError {
            if let problem = Problem(rejection: rejection, of: policy) { throw problem }
            throw rejection
        }
    }
}
