import ApusTraffic

/// A host as Kubernetes completes it: `orders` in the namespace `shop` is `orders.shop.svc.cluster.local`.
struct ServiceName: Hashable {
    private static let suffix = ".svc.cluster.local"

    let full: String

    init(_ host: String, namespace: String) {
        if host.hasSuffix(".svc") {
            full = host.dropLast(4) + Self.suffix
        } else {
            full = host.contains(where: ".:*".contains) ? host : "\(host).\(namespace)\(Self.suffix)"
        }
    }

    var pattern: HostPattern { HostPattern(full) }

    /// Nil for a host outside the cluster.
    var namespace: String? {
        let names = aliases(from: "")
        return names.count > 1 ? String(names[0].drop { $0 != "." }.dropFirst()) : nil
    }

    /// The path of the SPIFFE ID that a service of the cluster has by default; nil for other hosts.
    var meshIdentity: String? { namespace.map { "/ns/\($0)/sa/\(full.prefix { $0 != "." })" } }

    /// Returns the names by which a client in `namespace` can address the service, shortest first.
    func aliases(from namespace: String) -> [String] {
        let parts = full.dropLast(Self.suffix.count).split(separator: ".").map(String.init)
        guard full.hasSuffix(Self.suffix), parts.count == 2, parts[0] != "*" else { return [full] }
        let qualified = parts.joined(separator: ".")
        return (parts[1] == namespace ? [parts[0]] : []) + [qualified, qualified + ".svc", full]
    }
}
