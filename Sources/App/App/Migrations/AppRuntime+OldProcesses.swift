import ApusCoordination
import ApusHTTP
import ApusKV
import ApusPostgresStore
import ApusPrimitives
import Foundation
import NIOCore
import NIOPosix

/// Keeps a process from starting beside one of version 0.3.0 or earlier.
extension AppRuntime {
    /// How long a start waits for the registry, and for each process in it.
    private static let peerCheckTimeout: Duration = .seconds(2)

    /// Throws `AppError` if a component runs in a process without a private port, which can call none of ours.
    static func checkPeersHavePrivatePorts(of components: [String], in store: any CoordinationStore) async throws {
        // While the control plane is unavailable, no process finds another, and a start must not fail.
        let listed: [KeyValue]? = try? await Deadline.within(peerCheckTimeout) {
            try await store.list(prefix: ServiceInstance.keyPrefix).kvs
        }
        for entry in listed ?? [] {
            guard let peer = try? JSONDecoder().decode(ServiceInstance.self, from: Data(entry.value.array)),
                components.contains(peer.service), peer.metadata[PrivateEndpoint.metadataKey] == nil,
                try await isRunning(peer, on: entry.lease, in: store)
            else { continue }
            throw AppError(
                "\(peer.id) at \(HostPort(host: peer.host, port: peer.port)) is of a release whose private ports have "
                    + "no secret; stop all processes of that release first")
        }
    }

    /// The registration of a killed process stays until its lease expires.
    private static func isRunning(_ peer: ServiceInstance, on lease: LeaseID, in store: any CoordinationStore)
        async throws -> Bool
    {
        guard peer.isReachable else { return try await (store as? PostgresStore)?.hasLiveLease(among: [lease]) == true }
        let connection: (any NIOCore.Channel)? = try? await ClientBootstrap(
            group: MultiThreadedEventLoopGroup.singleton
        )
        .connectTimeout(TimeAmount(peerCheckTimeout)).connect(host: peer.host, port: peer.port).get()
        connection?.close(promise: nil)
        return connection != nil
    }
}
