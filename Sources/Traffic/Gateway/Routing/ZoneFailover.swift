import ApusCoordination
import ApusTraffic
import NIOCore

/// Sends the requests for one destination to the first of its `failoverZones` that has a healthy instance.
final class ZoneFailover {
    private let cluster: UpstreamCluster?
    /// One `Forwarding` for each group of zones ("tier"), in order of preference. There is always at least one.
    private let tiers: [Forwarding]
    private var registered: [ServiceInstance]?
    /// The tiers that have instances. It is recomputed only when `registered` changes.
    private var occupied: [Forwarding] = []

    init(_ cluster: UpstreamCluster?, forwarding: (UpstreamCluster?) -> Forwarding) {
        self.cluster = cluster
        tiers = cluster?.failoverTiers.map(forwarding) ?? [forwarding(nil)]
    }

    func choose() -> Forwarding {
        guard tiers.count > 1 else { return tiers[0] }
        refresh()
        let now = NIODeadline.now()
        let healthy = occupied.first { tier in
            guard let set = tier.pool?.set else { return false }
            // A tier updates its endpoint list when it gets a request. A standby tier gets none, so update it here.
            set.refresh(at: now)
            return set.hasAlternative(to: [], at: now) && set.locator?.isFailingOpen != true
        }
        return healthy ?? occupied.first { $0.pool?.set.hasReadyEndpoint(at: now) == true } ?? occupied.first
            ?? tiers[0]
    }

    private func refresh() {
        var current: [ServiceInstance] = []
        if case .registry(let service, _) = cluster?.source, let pool = tiers[0].pool {
            current = pool.worker.core.instances(service)
        }
        guard current != registered else { return }
        registered = current
        occupied = tiers.filter { tier in
            let instances = tier.pool?.plan.instances { _ in current } ?? []
            return instances.contains { $0.weight > 0 }
        }
    }
}
