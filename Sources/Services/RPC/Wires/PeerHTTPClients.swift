import ApusHTTP
import ApusNet
import ApusPrimitives
import AsyncHTTPClient

/// Keeps a separate HTTP client for each identity in the service mesh, and each endpoint of a private port.
///
/// An HTTP client pools its connections by address, but instances share an address, and it can pass from one workload to
/// another. With a shared client, a request could reuse a connection that was made for the wrong one.
final class PeerHTTPClients: Sendable {
    static let maxIdentities = 1_024

    private let clients = Locked<[PeerTLS.Key: HTTPClient]>([:])

    deinit {
        // No request is in flight at this point, because every running call keeps this object alive.
        for client in clients.withLock({ Array($0.values) }) {
            client.shutdown { _ in withExtendedLifetime(client) {} }
        }
    }

    /// - Throws: `WireFailure` if the identity is new and there are already clients for `maxIdentities` identities.
    func client(for tls: PeerTLS) throws -> HTTPClient {
        try clients.withLock { clients in
            if let client = clients[tls.key] { return client }
            guard clients.count < Self.maxIdentities else {
                throw WireFailure.notSent(
                    "One client calls at most \(Self.maxIdentities) identities.", policy: "connections")
            }
            let client = HTTPClient.make(from: .betweenServices) { configuration in
                // AsyncHTTPClient's own TLS can verify only host names, not mesh identities. So add our TLS in this
                // debug hook, which is the only hook that runs on a new connection before its first request.
                configuration.http1_1ConnectionDebugInitializer = { tls.secure($0) }
            }
            clients[tls.key] = client
            return client
        }
    }
}
