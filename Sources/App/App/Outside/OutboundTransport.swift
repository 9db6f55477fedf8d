package import ApusPrimitives
import ApusRuntime

/// Carries one attempt of an `OutboundClient`: over the network, or to the handler of a test.
package struct OutboundTransport: Sendable {
    package static let dependency: Dependency<Self> = Dependency("apus.http") { _ in network }
    /// Users' URLs have their own threads and connections, so that they cannot delay the application's other calls.
    private static let network: Self = {
        let own = OutboundNetwork(resolver: .system)
        let users = OutboundNetwork(resolver: NameResolver(threadLabel: "apus-dns-users"))
        return Self {
            try await ($0.isForUser ? users : own).addresses(for: $0)
        } send: {
            try await ($0.isForUser ? users : own).send($0, to: $1)
        }
    }()

    /// Returns the addresses of a host that is a name. A fake returns none for a name that it does not know.
    let resolve: @Sendable (OutboundRequest) async throws -> [IPAddress]
    /// Sends the request to one of the addresses, which the client has checked. The body of the response may be unread.
    let send: @Sendable (OutboundRequest, [IPAddress]) async throws -> OutboundResponse

    package init(
        resolve: @escaping @Sendable (OutboundRequest) async throws -> [IPAddress],
        send: @escaping @Sendable (OutboundRequest, [IPAddress]) async throws -> OutboundResponse
    ) {
        self.resolve = resolve
        self.send = send
    }

    /// Creates a transport for tests, which asks no name server. It knows only the names of the loopback (RFC 6761).
    package init(handler: @escaping @Sendable (OutboundRequest) async throws -> OutboundResponse) {
        self.init { request in
            let isLocal: Bool = request.host.name.lowercased().split(separator: ".").last == "localhost"
            return isLocal ? [IPAddress(ipv4: 0x7F00_0001)] : []
        } send: { request, _ in
            try await handler(request)
        }
    }
}
