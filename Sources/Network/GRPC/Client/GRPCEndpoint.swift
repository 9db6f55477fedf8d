import ApusPrimitives

/// Where a server listens.
public enum GRPCEndpoint: Hashable, Sendable, CustomStringConvertible {
    /// A name or an address, and a port from 1 to 65535.
    case host(String, port: Int)
    case unixSocket(path: String)

    /// Reads `host:port`, `[v6]:port`, `v6:port` or `unix:path`; nil for anything else.
    public init?(_ text: String) {
        if text.hasPrefix("unix:") {
            let path = text.dropFirst(5)
            guard !path.isEmpty else { return nil }
            self = .unixSocket(path: path.hasPrefix("//") ? String(path.dropFirst(2)) : String(path))
            return
        }
        guard let address = HostPort(text), address.port > 0 else { return nil }
        self = .host(address.host, port: address.port)
    }

    public var description: String {
        switch self {
        case .host(let host, let port): HostPort(host: host, port: port).description
        case .unixSocket(let path): "unix:\(path)"
        }
    }
}

/// Supplies a client with the current list of its servers.
public struct GRPCResolver: Sendable {
    /// Watches the servers for as long as the client runs, and passes the whole list to `update` on each change. The
    /// client ignores an empty list. If `watch` throws, the client keeps its list and restarts `watch` after a backoff.
    public let watch: @Sendable (_ update: @Sendable ([GRPCEndpoint]) -> Void) async throws -> Void
    let watchBackends: @Sendable (_ update: @Sendable ([GRPCBackend]) -> Void) async throws -> Void

    public init(watch: @escaping @Sendable (_ update: @Sendable ([GRPCEndpoint]) -> Void) async throws -> Void) {
        self.watch = watch
        watchBackends = { update in try await watch { update($0.map { GRPCBackend($0) }) } }
    }

    private init(backends: @escaping @Sendable (_ update: @Sendable ([GRPCBackend]) -> Void) async throws -> Void) {
        watch = { update in try await backends { update($0.map(\.endpoint)) } }
        watchBackends = backends
    }

    /// Returns a resolver whose `watch` closure reports servers with their weights and zones; see `init(watch:)`.
    public static func backends(
        _ watch: @escaping @Sendable (_ update: @Sendable ([GRPCBackend]) -> Void) async throws -> Void
    ) -> GRPCResolver {
        GRPCResolver(backends: watch)
    }

    /// Returns a resolver whose list of servers never changes.
    public static func fixed(_ endpoints: [GRPCEndpoint]) -> GRPCResolver {
        GRPCResolver { update in update(endpoints) }
    }
}

/// The policy that chooses which of several servers receives a call.
public enum GRPCBalancing: Hashable, Sendable {
    /// Sends all calls to the first reachable server in the list, until its connection is lost.
    case pickFirst
    /// Rotates over all reachable servers.
    case roundRobin
}
