package import ApusCoordination
import ApusHTTP
import ApusPrimitives
import NIOCore

/// Finds the SPIFFE ID of the instance at an address, for routes that give addresses instead of a service name.
final class MeshAddresses: Sendable {
    /// How long the index is reused. Building it scans the whole registry, which is too slow to do for each lookup.
    private static let maxAge: TimeAmount = .milliseconds(250)

    private struct Index {
        var identities: [HostPort: String] = [:]
        var expires: NIODeadline = .distantPast
    }

    private let directory: ServiceDirectory
    private let index: Locked<Index> = Locked(Index())

    init(_ directory: ServiceDirectory) {
        self.directory = directory
    }

    func identity(at address: HostPort) -> String? {
        var current: Index = index.withLock { $0 }
        if NIODeadline.now() >= current.expires, directory.freshness != .neverSynced {
            current = Index(expires: .now() + Self.maxAge)
            for instance in directory.allServices.flatMap(directory.allInstances) {
                guard let identity = instance.metadata[MutualTLS.metadataKey],
                    !MutualTLS.isMisregistered(service: instance.service, metadata: instance.metadata)
                else { continue }
                current.identities[HostPort(host: instance.host, port: instance.port)] = identity
            }
            index.withLock { $0 = current }
        }
        return current.identities[address]
    }
}

extension ServiceDirectory {
    /// Returns the instances of a service. Mesh services register without their namespace, so if no instance is found
    /// for `payment.shop`, this returns the instances of `payment` whose SPIFFE ID has the namespace `shop`.
    package func instances(named name: String) -> [ServiceInstance] {
        let exact: [ServiceInstance] = instances(of: name)
        guard exact.isEmpty, let dot = name.lastIndex(of: ".") else { return exact }
        let namespace = "/ns/\(name[dot...].dropFirst())/"
        return instances(of: String(name[..<dot])).filter {
            $0.metadata[MutualTLS.metadataKey]?.contains(namespace) == true
        }
    }
}
