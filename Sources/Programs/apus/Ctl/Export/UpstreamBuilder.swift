import ApusCoordination
import Logging

struct Upstream {
    struct Server {
        let address: String
        /// The weight, which is always positive.
        let weight: Int
    }

    /// Keeps a service from taking the place of a host or an upstream that the proxy already knows.
    static let namePrefix = "apus-"
    private static let maxNameBytes = 200

    let name: String
    let servers: [Server]

    /// The name is lowercase, because nginx ignores case, and has "_" for any character that could be syntax.
    static func name(of service: String) -> String {
        let characters = service.lowercased().prefix(maxNameBytes)
        return namePrefix
            + characters.map { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_" }
    }
}

/// Turns the registry into upstreams. No registration, whatever it contains, can make the configuration invalid.
struct UpstreamBuilder {
    let directory: ServiceDirectory
    /// The services to export; empty for all.
    private let services: [String]
    private let logger: Logger
    private var addresses = HostAddresses()
    private var reported: Set<String> = []

    init(directory: ServiceDirectory, services: [String], logger: Logger) {
        (self.directory, self.services, self.logger) = (directory, services, logger)
    }

    /// - Parameter previous: names that the proxy's configuration may refer to; when all services are exported, they stay.
    mutating func build(keeping previous: [String]) async throws -> [Upstream] {
        var problems: Set<String> = []
        let instances = servicesByName(&problems).mapValues { directory.instances(of: $0).filter { $0.weight > 0 } }
        try await addresses.resolve(Set(instances.values.joined().map(\.host)))
        let upstreams = Set(instances.keys).union(services.isEmpty ? previous : []).sorted().map { name in
            Upstream(name: name, servers: servers(instances[name] ?? [], &problems))
        }
        for problem in problems.subtracting(reported).sorted() { logger.warning("\(problem)") }
        reported = problems
        return upstreams
    }

    private func servicesByName(_ problems: inout Set<String>) -> [String: String] {
        let wanted = services.isEmpty ? directory.allServices : services
        return Dictionary(grouping: wanted, by: Upstream.name).mapValues { rivals in
            let chosen = rivals.first { Upstream.name(of: $0) == Upstream.namePrefix + $0 } ?? rivals[0]
            for rival in rivals where rival != chosen {
                problems.insert(
                    "skipped the service \(rival.debugDescription): \(chosen.debugDescription) has the same upstream name"
                )
            }
            return chosen
        }
    }

    private func servers(_ instances: [ServiceInstance], _ problems: inout Set<String>) -> [Upstream.Server] {
        var weights: [String: Int] = [:]
        for instance in instances {
            if let address = addresses[instance.host] {
                // A restarted instance is listed beside its predecessor until that expires.
                weights["\(address):\(instance.port)"] = instance.weight
            } else {
                problems.insert(
                    "skipped the instance \(instance.id.debugDescription): cannot resolve \(instance.host.debugDescription)"
                )
            }
        }
        return weights.sorted { $0.key < $1.key }.map { Upstream.Server(address: $0.key, weight: $0.value) }
    }
}
