import ApusCoordination
import ApusHTTP
import ApusPlacement
import ApusTraffic
import NIOCore
import NIOPosix

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

extension UpstreamCluster {
    /// Returns the cluster in a canonical form, with the gateway's defaults filled in. Clusters with the same canonical
    /// form share a connection pool.
    func withDefaults(of settings: GatewaySettings) -> Self {
        var cluster = self
        cluster.balancing = balancing ?? settings.balancing
        cluster.zone = prefersOwnZone ? settings.zone : nil
        cluster.outliers = outliers ?? settings.ejection
        cluster.retryBudget = retryBudget ?? settings.retryBudget
        cluster.limits.idleTimeout = limits.idleTimeout ?? settings.upstreamIdleTimeout
        cluster.hashKey = .path
        return cluster
    }

    var table: EndpointTable.Configuration {
        .init(balancing: balancing ?? .leastRequest, zone: zone, outliers: outliers)
    }

    func instances(registered: (String) -> [ServiceInstance]) -> [ServiceInstance] {
        var instances: [ServiceInstance]
        switch source {
        case .registry(let service, let labels):
            instances = registered(service)
            instances.removeAll { MutualTLS.isMisregistered(service: $0.service, metadata: $0.metadata) }
            if meshPeers != nil { instances.removeAll { $0.metadata[MutualTLS.metadataKey] == nil } }
            for (key, value) in labels { instances.removeAll { $0.metadata[key] != value } }
        case .fixed(let endpoints):
            var seen: Set<String> = []
            instances = endpoints.filter { seen.insert($0.address).inserted }.map {
                ServiceInstance(
                    service: name, id: $0.address, host: $0.host, port: $0.port, weight: $0.weight, zone: $0.zone,
                    metadata: $0.labels)
            }
        }
        // Do not reweight a partitioned service by `zoneShares`, since each request must go to its partition's owner.
        guard !zoneShares.isEmpty, instances.allSatisfy({ $0.partition == nil }) else { return instances }
        let weights = ZoneShare.weights(zoneShares, for: instances.map { ($0.zone, $0.weight) })
        for index in instances.indices { instances[index].weight = weights[index] }
        return instances
    }
}

extension UpstreamCluster.Keepalive {
    func apply(to bootstrap: ClientBootstrap) {
        #if canImport(Darwin)
            let idleOption = TCP_KEEPALIVE
        #else
            let idleOption = TCP_KEEPIDLE
        #endif
        _ = bootstrap.channelOption(.socketOption(.so_keepalive), value: 1)
        let options = [
            (idleOption, idle?.components.seconds), (TCP_KEEPINTVL, interval?.components.seconds),
            (TCP_KEEPCNT, probes.map { Int64($0) }),
        ]
        for case (let name, let value?) in options {
            // Linux accepts 1 to 32,767 seconds for `idle` and `interval`. The clamp does not change `probes`, which
            // was already limited to 1...127 when the configuration was parsed.
            _ = bootstrap.channelOption(
                .tcpOption(.init(rawValue: name)), value: .init(clamping: min(max(1, Int(value)), 32_767)))
        }
    }
}
