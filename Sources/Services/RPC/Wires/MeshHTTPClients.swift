import ApusHTTP
import ApusNet
import ApusPrimitives
import AsyncHTTPClient

/// An HTTP client for each identity that is called: a client pools by address, and another workload may come to listen there.
final class MeshHTTPClients: Sendable {
    static let maxIdentities = 1_024

    private let clients = Locked<[String: HTTPClient]>([:])

    deinit {
        // Calls hold the `ServiceClient`, so there are none.
        for client in clients.withLock({ Array($0.values) }) {
            client.shutdown { _ in withExtendedLifetime(client) {} }
        }
    }

    /// - Throws: `WireFailure` beyond `maxIdentities`.
    func client(for mesh: MutualTLS.Dialing) throws -> HTTPClient {
        try clients.withLock { clients in
            if let client = clients[mesh.identity] { return client }
            guard clients.count < Self.maxIdentities else {
                throw WireFailure.notSent(
                    "One client calls at most \(Self.maxIdentities) identities.", policy: "connections")
            }
            let client = HTTPClient.make(from: .betweenServices) { configuration in
                // Its own TLS can check a host's name only. This is the one hook between connecting and the first request.
                configuration.http1_1ConnectionDebugInitializer = { mesh.secure($0) }
            }
            clients[mesh.identity] = client
            return client
        }
    }
}
