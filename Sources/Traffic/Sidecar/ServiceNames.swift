import ApusCoordination
import ApusGateway
import ApusHTTP
import ApusPrimitives
import ApusRPC
import ApusTraffic
import NIOCore

/// Resolves a host that the service calls to a registered service, one of its instances, or an external host.
final class ServiceNames: Sendable {
    static let maxKnown = 10_000
    private static let clusterSuffixes = [".svc.cluster.local", ".svc"]

    private let directory: ServiceDirectory
    private let namespace: String
    /// The hosts that have resolved to a service, so that a service without instances is not treated as external.
    private let known = Locked<[String: OutboundDestination]>([:])
    private let ownPorts = Locked<Set<Int>>([])

    init(directory: ServiceDirectory, namespace: String) {
        (self.directory, self.namespace) = (directory, namespace)
    }

    /// Rejects calls to these local ports, which would loop back to the sidecar.
    func reject(ports: [Int]) { ownPorts.withLock { $0.formUnion(ports) } }

    /// `payment.shop` is the service of that name, or else the instances of `payment` whose identity is in `shop`. An
    /// unqualified name, and an instance without an identity, belong to the sidecar's own namespace.
    func instances(of name: String) -> [ServiceInstance] {
        var (all, wanted) = (directory.instances(of: name), namespace)
        if let dot = name.lastIndex(of: ".") {
            guard all.isEmpty else { return all }
            (all, wanted) = (directory.instances(of: String(name[..<dot])), String(name[dot...].dropFirst()))
        }
        return all.filter { $0.metadata[MutualTLS.metadataKey]?.contains("/ns/\(wanted)/") ?? (wanted == namespace) }
    }

    func resolve(host: String, port: Int) -> OutboundDestination? {
        let isAddress = (try? SocketAddress(ipAddress: host, port: port)) != nil
        if !isAddress, host != "localhost", let service = service(named: host) { return service }
        let isLocal = host.hasPrefix("127.") && isAddress || ["localhost", "::1", "0.0.0.0", "::"].contains(host)
        guard !isLocal || !ownPorts.withLock({ $0.contains(port) }) else { return nil }
        // Until the registry has been read, any address might require mutual TLS.
        guard directory.freshness != .neverSynced else { return Self.destination(of: host, among: []) }
        let registered = directory.allServices.lazy.flatMap(directory.allInstances).first {
            ($0.port == port || RPCWire.grpc.port(of: $0) == port)
                && $0.host == (host == "localhost" ? "127.0.0.1" : host)
        }
        var endpoint = UpstreamCluster.Endpoint(host: registered?.host ?? host, port: port)
        endpoint.labels = registered?.metadata ?? [:]
        // Hosts outside the registry share one name, because metric labels are never removed.
        let peer = registered?.service ?? "external"
        let isInMesh = endpoint.labels[MutualTLS.metadataKey] != nil
        var cluster = UpstreamCluster(name: peer, source: .fixed([endpoint]))
        cluster.isPassthrough = true
        return OutboundDestination(isInMesh ? Self.kind(of: registered) : .foreign, cluster, peer: peer)
    }

    private func service(named host: String) -> OutboundDestination? {
        let suffix = Self.clusterSuffixes.first(where: host.hasSuffix)
        let short = String(host.dropLast(suffix?.count ?? 0))
        let name = directory.allServices.first { $0.lowercased() == short } ?? short
        let instances = instances(of: name)
        guard !instances.isEmpty else {
            // `inventory.shop` could be a host on the internet.
            let isService = suffix != nil || !name.contains(".") || name.drop { $0 != "." } == ".\(namespace)"
            return known.withLock { $0[host] } ?? (isService ? Self.destination(of: name, among: []) : nil)
        }
        let found = Self.destination(of: name, among: instances)
        known.withLock { if $0.count < Self.maxKnown || $0[host] != nil { $0[host] = found } }
        return found
    }

    private static func destination(of name: String, among instances: [ServiceInstance]) -> OutboundDestination {
        let peer = instances.first?.service ?? name
        let cluster = UpstreamCluster(name: peer, source: .registry(service: name, labels: [:]))
        return OutboundDestination(kind(of: instances.first), cluster, peer: peer)
    }

    private static func kind(of instance: ServiceInstance?) -> OutboundDestination.Kind {
        instance?.metadata[SidecarSettings.protocolKey] == SidecarSettings.Wire.tcp.rawValue ? .tcp : .http
    }
}
