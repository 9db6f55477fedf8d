import ApusEtcdAPI
import ApusGRPC
import ApusObservability
import ApusPrimitives
public import Logging

/// A client of a control plane that speaks etcd's v3 API: `apus server`, or etcd 3.4 and later.
///
///     try await EtcdClient.with(["http://127.0.0.1:2379"]) { client in
///         let response = try await client.range(.with { $0.key = Data("key".utf8) })
///     }
///
/// It uses one endpoint at a time, and fails over to the next. A failed read is always retried there, but a write only
/// if it certainly did not take effect, so that nothing happens twice.
///
/// Every call throws `GRPCError`, with etcd's code and message if a member rejected the request.
public final class EtcdClient: Sendable {
    public let endpoints: [EtcdEndpoint]
    let settings: EtcdClientSettings
    let logger: Logger
    let connections: [GRPCClient]
    let ring: Locked<EndpointRing>
    let tokens: TokenCache

    /// - Parameter endpoints: in any form that `EtcdEndpoint` parses, such as `http://host:port`. One without a scheme
    ///   uses TLS if `settings.tls` is set.
    /// - Throws: `GRPCError` if there is no endpoint, one is invalid, or TLS cannot be set up.
    public convenience init(
        _ endpoints: [String], settings: EtcdClientSettings = EtcdClientSettings(),
        logger: Logger = Logger(label: "apus.etcd.client")
    ) throws {
        let logger: Logger = logger.lateBound
        let endpoints = try endpoints.map { text in
            guard let endpoint = EtcdEndpoint(text, usesTLS: settings.tls != nil) else {
                throw GRPCError(notSent: "'\(text)' is not an endpoint: it is written http://host:port")
            }
            return endpoint
        }
        guard !endpoints.isEmpty else { throw GRPCError(notSent: "a client needs an endpoint") }
        let connections = try endpoints.map { endpoint in
            do {
                return try GRPCClient(
                    [endpoint.address], settings: settings.connection(usesTLS: endpoint.usesTLS),
                    interceptors: [GRPCTracing.etcd], logger: logger)
            } catch {
                throw GRPCError(notSent: "TLS cannot be set up", cause: error)
            }
        }
        self.init(endpoints, settings, logger, connections, TokenCache())
    }

    private init(
        _ endpoints: [EtcdEndpoint], _ settings: EtcdClientSettings, _ logger: Logger, _ connections: [GRPCClient],
        _ tokens: TokenCache
    ) {
        self.endpoints = endpoints
        self.settings = settings
        self.logger = logger
        self.connections = connections
        self.tokens = tokens
        let start = settings.startsAnywhere ? Int.random(in: endpoints.indices) : 0
        ring = Locked(EndpointRing(count: endpoints.count, start: start))
    }

    /// Runs `body` with a client, and closes it after that.
    public static func with<Value: Sendable>(
        _ endpoints: [String], settings: EtcdClientSettings = EtcdClientSettings(),
        logger: Logger = Logger(label: "apus.etcd.client"), _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        let client = try EtcdClient(endpoints, settings: settings, logger: logger)
        do {
            let value = try await body(client)
            await client.close()
            return value
        } catch {
            await client.close()
            throw error
        }
    }

    /// Returns a client that shares this one's connection but uses only `endpoint`, for requests about one member.
    public func at(_ endpoint: EtcdEndpoint) -> EtcdClient {
        guard let index = endpoints.firstIndex(of: endpoint) else { preconditionFailure("\(endpoint) is not ours") }
        return EtcdClient([endpoint], settings, logger, [connections[index]], tokens)
    }

    /// The endpoint that calls go to now.
    public var currentEndpoint: EtcdEndpoint { endpoints[ring.withLock { $0.current }] }

    /// An executor on the event loop of the current connection, which saves a thread hop for each call. It suits tasks
    /// that make many sequential calls and compute little.
    public var taskExecutor: any TaskExecutor { connections[ring.withLock { $0.current }].taskExecutor }

    /// Stops accepting calls, and waits up to 5 seconds for those in flight.
    public func close() async {
        await withDiscardingTaskGroup { group in
            for connection in connections { group.addTask { await connection.stop() } }
        }
    }
}

extension GRPCError {
    /// Creates an error for an invalid argument of the caller; no request was sent.
    init(notSent message: String, cause: (any Error)? = nil) {
        self.init(.invalidArgument, message, cause: cause)
        reach = .notSent
    }
}
