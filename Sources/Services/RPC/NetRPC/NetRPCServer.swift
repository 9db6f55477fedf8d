import ApusNet
import ApusObservability
public import Logging
public import NIOCore
public import NIOPosix

/// Serves Go's `net/rpc` and `net/rpc/jsonrpc` on one port, over plain TCP or HTTP CONNECT.
///
///     try await NetRPCServer([arith]).run(port: 1234)
public struct NetRPCServer: Sendable {
    private let methods: NetRPCMethods
    private let settings: NetRPCSettings
    private let logger: Logger

    public init(
        _ services: [RPCService], settings: NetRPCSettings = NetRPCSettings(),
        logger: Logger = Logger(label: "apus.rpc.net")
    ) {
        methods = NetRPCMethods(services)
        self.settings = settings
        self.logger = logger.lateBound
    }

    /// Starts serving a channel. Call it on the channel's event loop.
    public func serve(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(NetRPCServerHandler(methods, settings: settings, logger: logger))
    }

    /// Listens and serves until the task is cancelled, and then closes all connections, which cancels their calls.
    ///
    /// - Parameters:
    ///   - port: 0 selects a free port.
    ///   - listening: called once with the bound address.
    /// - Throws: an error if the server cannot bind to the address.
    public func run(
        host: String = "127.0.0.1", port: Int, group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        listening: @Sendable (SocketAddress) -> Void = { _ in }
    ) async throws {
        try await Listener(maxConnections: settings.maxConnections, logger: logger, serve: serve)
            .run(host: host, port: port, group: group, listening: listening)
    }
}
