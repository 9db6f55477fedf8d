import ApusApp
import ApusCluster
import ApusConsistency
import ApusHTTP
import ApusMesh
import ApusPrimitives
import Foundation
import ServiceLifecycle

/// The settings of shops that share only their carts.
struct CartReplication: Sendable, Equatable {
    struct Peer: Sendable, Equatable, CustomStringConvertible {
        let addresses: [HostPort]

        var description: String { addresses.map(\.description).joined(separator: "+") }

        func connection(certificate: SharedCertificate?) -> CRDTPeer {
            CRDTPeer(description, addresses: addresses.map { ($0.host, $0.port) }, certificate: certificate)
        }
    }

    static let maxPeers = 16

    var listen: HostPort?
    var peers: [Peer] = []

    /// Returns nil if the carts are plain rows.
    ///
    /// - Throws: `AppError.invalid`.
    init?(_ variables: AppVariables) throws {
        let kind: String = variables["SHOP_CARTS"] ?? "rows"
        guard ["rows", "crdt"].contains(kind.lowercased()) else {
            throw AppError.invalid("SHOP_CARTS: '\(kind)' is no way to keep carts; use rows or crdt")
        }
        guard kind.lowercased() == "crdt" else {
            guard let name = ["SHOP_CART_LISTEN", "SHOP_CART_PEERS"].first(where: { variables[$0] != nil }) else {
                return nil
            }
            throw AppError.invalid("\(name): only CRDTs are shared between replicas; set --carts crdt")
        }
        listen = try variables["SHOP_CART_LISTEN"].map { try Self.address($0[...], from: "SHOP_CART_LISTEN") }
        let name: String = "SHOP_CART_PEERS"
        self.peers = try variables.list(name).map { place in
            Peer(
                addresses: try place.split(separator: "+", omittingEmptySubsequences: false).map {
                    try Self.address($0, from: name)
                })
        }
        let all = self.peers.flatMap(\.addresses)
        guard self.peers.count <= Self.maxPeers, Set(all).count == all.count else {
            throw AppError.invalid("\(name): name at most \(Self.maxPeers) replicas, and each address once")
        }
        if listen != nil || !peers.isEmpty, try variables.flag("APUS_MESH") != true {
            throw AppError.invalid(
                "\(listen == nil ? name : "SHOP_CART_LISTEN"): carts are shared only over mutual TLS; add --mesh, and "
                    + "copy mesh/cluster.pem of one data directory to those of the other replicas")
        }
    }

    /// Returns the component's replica, and runs the services that exchange its changes with the peers.
    func replica(in app: ComponentContext) throws -> CartReplica {
        let certificate: SharedCertificate? = try app.cluster.credentials?.certificate
        let replica = CartReplica(in: app, peers: peers.map { $0.connection(certificate: certificate) })
        app.run([replica.store])
        // A process has one address, but may own several partitions.
        guard let listen, app.partition?.number == 1 else { return replica }
        let address = HostPort(host: listen.host, port: listen.port + app.instance.number - 1)
        var settings = FrameSettings()
        settings.certificate = certificate
        let server = FrameServer([replica.store.service], settings: settings, logger: app.logger)
        let listener = ClosureService {
            do {
                try await cancelWhenGracefulShutdown { try await server.run(host: address.host, port: address.port) }
            } catch  where !(error is CancellationError) {
                throw AppError("--cart-listen: cannot listen on \(address): \(ErrorText.describe(error))")
            }
        }
        app.run([listener])
        return replica
    }

    private static func address(_ text: Substring, from name: String) throws -> HostPort {
        guard let address = HostPort(text.trimmingCharacters(in: .whitespaces)), HostPort.isHost(address.host),
            address.port > 0
        else { throw AppError.invalid("\(name): '\(text)' is not an address with a port, such as 10.0.0.5:7400") }
        return address
    }
}
