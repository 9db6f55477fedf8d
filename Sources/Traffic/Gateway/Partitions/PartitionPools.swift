import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusTraffic
import NIOCore

/// The connection pools of a partitioned service on one event loop. Each partition has its own pool, and therefore its
/// own limits, retry budget and outlier detection.
final class PartitionPools {
    private let service: String
    private let plan: UpstreamCluster
    private let worker: Worker
    private var registered: [ServiceInstance] = []
    private var refreshed: NIODeadline = .distantPast
    /// The current assignment of partitions to instances; nil while the service has no partitions.
    private var map: ServicePartitions?
    private(set) var pools: [Int: UpstreamPool] = [:]

    /// Returns nil if `plan` lists fixed addresses, since only a service in the registry can have partitions.
    init?(_ plan: UpstreamCluster, worker: Worker) {
        guard case .registry(let service, _) = plan.source else { return nil }
        self.service = service
        self.plan = plan
        self.worker = worker
    }

    func isPartitioned(at now: NIODeadline) -> Bool {
        if registered.isEmpty || now >= refreshed + EndpointSet.maxAge { refresh(at: now) }
        return map != nil
    }

    /// Returns the pool of the request's partition, or nil while no instance owns that partition.
    ///
    /// - Parameter source: where to find the request's partition key. If `source` is nil, partition 1 serves the
    ///   request. If the request has no key in that place, any partition may serve it.
    func pool(for request: Request, by source: PartitionKeySource?) -> UpstreamPool? {
        guard let source else { return map?.owners[1] == nil ? nil : pools[1] }
        guard let key = source.key(of: request) else { return anyPool() }
        return map?.partition(ofSlot: PartitionRoute.slot(of: key)).flatMap { pools[$0] }
    }

    func refresh(at now: NIODeadline) {
        refreshed = now
        let current: [ServiceInstance] = worker.core.instances(service)
        guard exchange(&registered, with: current) != current else { return }
        map = ServicePartitions(plan.instances { _ in current }, after: map)
        for (number, _) in map?.owners ?? [:] where pools[number] == nil {
            pools[number] = UpstreamPool(plan, worker: worker, seed: worker.random.next(), partitions: nil) {
                [weak self] _ in self?.map?.owners[number]?.instances ?? []
            }
        }
        for pool in pools.values { pool.set.reload(at: now) }
        pools = pools.filter { !$0.value.set.endpoints.isEmpty || $0.value.requests > 0 }
    }

    /// Returns the pool of any partition, preferring healthy partitions, and among them those that this process owns.
    private func anyPool() -> UpstreamPool? {
        let now: NIODeadline = .now()
        let withInstances: [UpstreamPool] = pools.values.filter { !$0.set.endpoints.isEmpty }
        let healthy: [UpstreamPool] = withInstances.filter { $0.set.hasAlternative(to: [], at: now) }
        let local: [UpstreamPool] = healthy.filter { $0.set.endpoints[0].instance.isInLocalPartition }
        return [local, healthy, withInstances].first { !$0.isEmpty }?.randomElement(using: &worker.random)
    }
}
