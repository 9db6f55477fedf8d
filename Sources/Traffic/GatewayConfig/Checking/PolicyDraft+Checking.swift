import ApusDocuments
import ApusGateway
import ApusTraffic

/// The routes of an object that a listener has accepted, and the hosts that it asks for.
struct RouteBinding {
    let routes: Range<Int>
    /// The hosts, each with the patterns of all its aliases.
    let hosts: [(node: PolicyNode, patterns: [HostPattern])]
}

extension PolicyDraft {
    /// Returns the warnings that need the finished tables.
    func tableWarnings(_ policy: GatewayPolicy, _ settings: GatewaySettings) -> [String] {
        var served: [Int: Set<HostPattern>] = [:]
        for table in policy.tables.values {
            for host in table.hosts {
                for rule in table.rules[host.rules] { served[rule.route, default: []].insert(host.pattern) }
            }
        }
        var warnings: [String] = []
        for binding in bindings where !binding.routes.isEmpty {
            let hosts = Set(binding.routes.flatMap { served[$0] ?? [] })
            let unserved = binding.hosts.filter { host in
                !host.patterns.contains { pattern in hosts.contains(pattern) || hosts.contains(where: pattern.includes)
                }
            }
            warnings += unserved.flatMap { $0.node.error("never matches: no listener serves this host").problems }
            for index in binding.routes where served[index] == nil && unserved.isEmpty {
                warnings.append("\(routes[index].traffic.title): never matches: no listener serves it")
            }
        }
        let shared = routes.flatMap { $0.options.access?.rateLimits ?? [] }.first(where: \.isShared)
        if let shared, !services.hasRegistry {
            warnings.append("the shared rate limit '\(shared.name)' needs a store; give --endpoints")
        }
        return warnings + policy.routeWarnings(settings, except: implicitRoutes)
    }
}
