import ApusObservability
import ApusPrimitives
import ApusResilience
public import Logging
import NIOPosix
public import ServiceLifecycle

/// A gRPC client, which multiplexes calls over one connection to each server. It opens a connection when a call needs
/// it, and reopens a lost one.
///
///     try await GRPCClient.with("127.0.0.1:50051") { client in
///         let reply: HelloReply = try await client.unary("hello.Greeter/SayHello", request)
///     }
///
/// Calls can be made before `run`. If the endpoints come from a resolver, such calls wait until `run` starts.
public final class GRPCClient: Service {
    let core: ClientCore
    let interceptors: [any GRPCClientInterceptor]
    private let resolver: GRPCResolver
    private let logger: Logger
    private let hasRun = Locked(false)

    /// - Parameter interceptors: run for every call, in order.
    /// - Throws: if TLS cannot be set up.
    public init(
        resolver: GRPCResolver, settings: GRPCClientSettings = GRPCClientSettings(),
        interceptors: [any GRPCClientInterceptor] = [], logger: Logger = Logger(label: "apus.grpc.client")
    ) throws {
        core = try ClientCore(
            settings: settings, group: settings.eventLoopGroup ?? MultiThreadedEventLoopGroup.singleton)
        self.resolver = resolver
        self.interceptors = interceptors
        self.logger = logger.lateBound
    }

    /// Creates a client for a fixed list of endpoints.
    public convenience init(
        _ endpoints: [GRPCEndpoint], settings: GRPCClientSettings = GRPCClientSettings(),
        interceptors: [any GRPCClientInterceptor] = [], logger: Logger = Logger(label: "apus.grpc.client")
    ) throws {
        try self.init(
            resolver: .fixed(endpoints), settings: settings, interceptors: interceptors, logger: logger)
        core.update(endpoints.map { GRPCBackend($0) })
    }

    /// Runs `body` with a client for `target`, a comma-separated list of `host:port`, and then stops the client.
    ///
    /// - Throws: `GRPCError` if `target` is malformed, or the error of `body`.
    public static func with<Value: Sendable>(
        _ target: String, settings: GRPCClientSettings = GRPCClientSettings(),
        interceptors: [any GRPCClientInterceptor] = [], _ body: (GRPCClient) async throws -> Value
    ) async throws -> Value {
        let endpoints = try target.split(separator: ",").map { text in
            guard let endpoint = GRPCEndpoint(String(text)) else {
                throw GRPCError(.invalidArgument, "'\(text)' is not host:port", reach: .notSent)
            }
            return endpoint
        }
        let client = try GRPCClient(endpoints, settings: settings, interceptors: interceptors)
        do {
            let value = try await body(client)
            await client.stop()
            return value
        } catch {
            await client.stop()
            throw error
        }
    }

    /// An executor that runs tasks on the event loop of the client's connection, which saves each call a thread hop:
    ///
    ///     try await withTaskExecutorPreference(client.taskExecutor) { try await client.unary(…) }
    ///
    /// Use it for tasks that make many calls and compute little, because computing blocks the connection. With round
    /// robin, the calls that go to connections on other loops still need the hop.
    public var taskExecutor: any TaskExecutor { core.executor }

    /// Keeps the server list up to date from the resolver until graceful shutdown or cancellation. A graceful shutdown
    /// gives running calls up to `drainTimeout`; a cancellation ends them immediately.
    public func run() async throws {
        let isFirst = hasRun.withLock { hasRun in
            defer { hasRun = true }
            return !hasRun
        }
        guard isFirst else { throw GRPCError(.failedPrecondition, "a client can run only once; create a new one") }
        await withDiscardingTaskGroup { group in
            group.addTask { await self.follow() }
            try? await gracefulShutdown()
            group.cancelAll()
        }
        if Task.isCancelled { core.close() }
        await stop()
    }

    /// Rejects new calls, and waits up to `drainTimeout` for the running ones to finish.
    public func stop() async {
        core.drain()
        let drainTimeout = core.settings.drainTimeout
        await withDiscardingTaskGroup { group in
            group.addTask { [core] in
                try? await TimeSource.continuous.sleep(for: drainTimeout)
                core.close()
            }
            await core.waitUntilEmpty()
            group.cancelAll()
        }
    }

    private func follow() async {
        var random = SystemRandomNumberGenerator()
        var failures = 0
        while !Task.isCancelled {
            do {
                try await resolver.watchBackends { [core] in core.update($0) }
                return
            } catch is CancellationError {
                return
            } catch {
                failures += 1
                logger.warning("gRPC resolver failed", metadata: ["reason": "\(ErrorText.describe(error))"])
                let delay = core.settings.backoff.delay(afterFailures: failures, using: &random)
                try? await TimeSource.continuous.sleep(for: delay)
            }
        }
    }
}
