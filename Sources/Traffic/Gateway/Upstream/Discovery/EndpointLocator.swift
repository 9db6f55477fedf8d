import ApusCoordination
import ApusHTTP
import ApusPrimitives
import ApusTraffic

/// Turns a service's instances into the endpoints of a connection pool. It resolves host names to IP addresses, and
/// adds each endpoint's mesh identity and health. This happens when the pool reloads, not for each request.
final class EndpointLocator {
    private let plan: UpstreamCluster
    private let worker: Worker
    /// The key of the cluster's results in the `HealthTable`; nil without a health check.
    let healthScope: HealthTable.Scope?
    private(set) var hasNames: Bool = false
    /// Whether all endpoints are unhealthy, but get requests anyway because the health check sets `failsOpen`.
    private(set) var isFailingOpen: Bool = false

    init(_ plan: UpstreamCluster, worker: Worker) {
        self.plan = plan
        self.worker = worker
        healthScope = HealthTable.Scope(plan)
    }

    func targets(of instances: [ServiceInstance]) -> [UpstreamTarget] {
        hasNames = instances.contains(where: isNamed)
        var targets: [UpstreamTarget] = instances.flatMap(resolve)
        guard let healthScope else { return targets }
        let states: [String: HealthState] = worker.core.endpointHealth.states(in: healthScope)
        let health: [Bool?] = targets.map { states[$0.location]?.isHealthy }
        let weighted: [Bool?] = zip(targets, health).filter { $0.0.instance.weight > 0 }.map(\.1)
        let hasHealthy = weighted.contains(true)
        isFailingOpen = healthScope.check.failsOpen && weighted.allSatisfy { $0 == false }
        // An endpoint without a probe result may still be starting, so it is used only if no other is healthy.
        for index in targets.indices { targets[index].isReady = isFailingOpen || health[index] ?? !hasHealthy }
        return targets
    }

    /// Returns the endpoints of `instance`, one for each address to be used, without applying health check results.
    func resolve(_ instance: ServiceInstance) -> [UpstreamTarget] {
        var target = UpstreamTarget(instance: instance)
        guard isNamed(instance) else { return identified(target).map { [$0] } ?? [] }
        guard let all = worker.core.names.addresses(of: instance.host, settings: worker.settings) else {
            target.isPending = true
            return identified(target).map { [$0] } ?? []
        }
        // If the name has IPv4 addresses, make endpoints only for those, and use IPv6 only as a fallback. Many services
        // listen on only one address family, so separate IPv6 endpoints would fail their requests.
        let ipv6: [IPAddress] = all.filter { !$0.isIPv4 }
        let addresses: [IPAddress] = ipv6.count == all.count ? all : all.filter(\.isIPv4)
        if !plan.zoneShares.isEmpty, !addresses.isEmpty {
            // This instance becomes one endpoint per address, so divide its weight among them. Otherwise its zone would
            // get more than the configured share of the traffic.
            target.instance.weight = (instance.weight + addresses.count - 1) / addresses.count
        }
        return addresses.enumerated().compactMap { index, address in
            target.address = address
            target.fallback = address.isIPv4 && !ipv6.isEmpty ? ipv6[index % ipv6.count] : nil
            return identified(target)
        }
    }

    private func isNamed(_ instance: ServiceInstance) -> Bool { !plan.isPassthrough && HostPort.isName(instance.host) }

    /// Returns `target` with the identity (SPIFFE ID), if any, that it must present in mutual TLS.
    ///
    /// - Returns: nil if `target` does not meet the identity requirements in `plan.meshPeers`. Also nil if `target` has
    ///   an identity, but the gateway has no certificate for mutual TLS yet.
    private func identified(_ target: UpstreamTarget) -> UpstreamTarget? {
        guard let tls = worker.settings.mutualTLS else { return plan.meshPeers == nil ? target : nil }
        var identity: String? = target.instance.metadata[MutualTLS.metadataKey]
        if identity == nil, plan.tls == nil, case .fixed = plan.source, let registered = worker.core.meshAddresses {
            for case let host? in [target.instance.host, target.address?.description] where identity == nil {
                identity = registered.identity(at: HostPort(host: host, port: target.instance.port))
            }
        }
        guard let named = identity ?? plan.meshPeers?.assumed else { return plan.meshPeers == nil ? target : nil }
        // Omit the endpoint until the gateway has a certificate. Handshakes would fail and get the endpoint ejected.
        guard let own = tls.identity else { return nil }
        let trustDomain = own.trimmingPrefix("spiffe://").prefix { $0 != "/" }
        func complete(_ id: String) -> String { id.hasPrefix("/") ? "spiffe://\(trustDomain)\(id)" : id }
        let accepted: [String] = plan.meshPeers?.accepted.map(complete) ?? []
        guard accepted.isEmpty || accepted.contains(complete(named)) else { return nil }
        var result = target
        result.instance.metadata[MutualTLS.metadataKey] = complete(named)
        return result
    }
}

extension HostPort {
    fileprivate static func isName(_ host: String) -> Bool { IPAddress(droppingZone: host) == nil }
}

extension UpstreamCluster {
    var names: [String] {
        guard case .fixed(let endpoints) = source else { return [] }
        return endpoints.map(\.host).filter(HostPort.isName)
    }
}
