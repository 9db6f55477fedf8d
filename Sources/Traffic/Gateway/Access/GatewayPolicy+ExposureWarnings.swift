import ApusCoordination
import ApusTraffic

extension GatewayPolicy {
    /// Warns about configurations in which a client could get around `hiddenPrefixes` or the access rules.
    func exposureWarnings(_ settings: GatewaySettings) -> [String] {
        var warnings: [String] = []
        for listener in settings.allListeners {
            let table = RouteTable(self, listener: listener.name, settings: settings)
            guard !table.hidden.prefixes.isEmpty || table.guardedRules != nil else { continue }
            let served = table.rules.rules.filter { !$0.match.isTunnel }
            let hosts = Set(served.flatMap { routes[$0.route].traffic.clusters.flatMap(\.hosts) })
            for (index, rule) in table.rules.rules.enumerated() {
                let traffic = routes[rule.route].traffic
                let title = traffic.title
                if !rule.match.isTunnel {
                    guard !traffic.clusters.isEmpty, RouteExposure(rule: index, of: table, self).isTooLong else {
                        continue
                    }
                    warnings.append(
                        "\(title): there are too many guarded paths to pass on, so Apus hosts reject every RPC call")
                    break
                } else if !hosts.isDisjoint(with: traffic.clusters.flatMap(\.hosts)),
                    served.contains(where: { table.guards[$0.route].covers(table.guards[rule.route]) })
                {
                    warnings.append(
                        "\(title): 'hide' and guards do not apply inside a tunnel, and this one leads to the host of other "
                            + "routes; give it stricter 'access' rules than theirs")
                }
            }
        }
        return warnings
    }
}

extension UpstreamCluster {
    /// The hosts of the cluster's endpoints, without ports. For a cluster from the registry, it is the service's name.
    fileprivate var hosts: [String] {
        if case .registry(let service, _) = source { return [service] }
        return instances(registered: { _ in [] }).map(\.host)
    }
}
