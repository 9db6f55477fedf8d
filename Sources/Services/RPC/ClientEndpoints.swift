import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience

struct ClientEndpoints {
    /// A service instance. If it runs in this process, `local` reaches it without the network.
    final class Target: Sendable {
        let instance: ServiceInstance
        let local: LocalEndpoint?
        fileprivate let balancer: Balancer

        fileprivate init(_ instance: ServiceInstance, of balancer: Balancer) {
            self.instance = instance
            self.balancer = balancer
            local = .of(instance)
        }
    }

    /// A permit for one call to one instance. Pass the lease to `finish` when the call ends.
    struct Lease {
        let target: Target
        let endpoint: EndpointTable.Lease

        var instance: ServiceInstance { target.instance }
        var local: LocalEndpoint? { target.local }
    }

    /// A reference to a service's `EndpointTable`. Each call keeps one, to report its outcome without a lookup.
    // Safe: only `ClientEndpoints` uses the table, under the client's lock.
    fileprivate final class Balancer: @unchecked Sendable {
        var table: EndpointTable

        init(_ table: EndpointTable) { self.table = table }
    }

    private final class Service {
        let balancer: Balancer
        /// The latest list of instances. `balancer.table` is updated only when this list changes.
        var instances: [ServiceInstance] = []
        var targets: [Target] = []
        /// The indices in `targets` of the in-process instances that calls should prefer; empty if none is preferred.
        var preferred: [Int] = []
        /// The separate instances and endpoint table of each partition (shard) of the service, by partition number.
        var partitions: [Int: Service] = [:]

        init(table: EndpointTable) { balancer = Balancer(table) }
    }

    private let configuration: EndpointTable.Configuration
    /// The load-balancing state of each service, by name. An entry is created when the service first has an instance.
    private var services: [String: Service] = [:]
    private var random: SeededRandom

    init(_ configuration: EndpointTable.Configuration, seed: UInt64) {
        self.configuration = configuration
        random = SeededRandom(seed: seed)
    }

    /// Chooses an instance that this request has not tried yet.
    ///
    /// - Parameter instances: all instances of the service, or of its `partition`.
    /// - Returns: nil if no untried instance is left.
    /// - Throws: `ResilienceError` if the breakers of all remaining instances reject the call.
    mutating func pick(
        from instances: [ServiceInstance], of partition: Int? = nil, _ routing: ClientCall.Routing,
        besides tried: [EndpointTable.ID],
        at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        if routing.isForOwner, let key = routing.key {
            return try pickOwner(of: key, from: instances, of: partition, at: now)
        }
        guard let service = update(instances, of: partition) else { return nil }
        let key = configuration.balancing == .consistentHash ? routing.key.map { Bytes($0) } : nil
        let lease = try service.balancer.table.choose(
            for: key, besides: tried, preferring: routing.prefersLocal ? service.preferred : [], at: now)
        return lease.map { Lease(target: service.targets[$0.position], endpoint: $0) }
    }

    /// Returns the instance that owns `key`, even if it is unhealthy.
    mutating func owner(of key: String, in instances: [ServiceInstance]) -> ServiceInstance? {
        update(instances, of: nil).flatMap { $0.balancer.table.owner(of: Bytes(key)) }.map { instances[$0.position] }
    }

    /// Picks the instance that `key` hashes to, and counts the call as in flight there until the `Lease` is finished.
    /// Throws if that instance's circuit breaker rejects the call.
    private mutating func pickOwner(
        of key: String, from instances: [ServiceInstance], of partition: Int?, at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        guard let service = update(instances, of: partition), let owner = service.balancer.table.owner(of: Bytes(key)),
            let lease = try service.balancer.table.lease(owner.id, at: now)
        else { return nil }
        return Lease(target: service.targets[lease.position], endpoint: lease)
    }

    mutating func hasOther(
        than tried: [EndpointTable.ID], in instances: [ServiceInstance], of partition: Int?, at now: MonotonicTime
    ) -> Bool {
        update(instances, of: partition).flatMap { $0.balancer.table.alternative(to: tried, at: now) } != nil
    }

    /// Records a call's outcome early, so that a long stream does not hold a circuit breaker's trial permit. The caller
    /// must still call `finish` when the call ends.
    mutating func record(_ lease: Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime) {
        lease.target.balancer.table.record(lease.endpoint, outcome, at: now)
    }

    mutating func finish(
        _ lease: Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime
    ) -> EndpointTable.Change {
        lease.target.balancer.table.finish(lease.endpoint, outcome, at: now)
    }

    /// Updates a service's endpoint table from `instances`, and returns the service's state; nil if the list is empty.
    private mutating func update(_ instances: [ServiceInstance], of partition: Int?) -> Service? {
        guard !instances.isEmpty else { return nil }
        guard var service = services[instances[0].service] else {
            services[instances[0].service] = Service(table: EndpointTable(configuration, seed: random.next()))
            return update(instances, of: partition)
        }
        if let partition {
            guard let known = service.partitions[partition] else {
                service.partitions[partition] = Service(table: EndpointTable(configuration, seed: random.next()))
                return update(instances, of: partition)
            }
            service = known
        }
        if service.instances != instances {
            service.targets = instances.map { Target($0, of: service.balancer) }
            service.preferred = preferred(among: service.targets)
            service.balancer.table.update(instances.map { EndpointTable.Endpoint($0) })
        }
        // Store `instances` even if it is equal to the old array. The two arrays then share storage, which makes the
        // comparison above take constant time on the next call.
        service.instances = instances
        return service
    }

    /// Returns the indices of the targets that run in this process, so that calls can prefer them to remote ones.
    private func preferred(among targets: [Target]) -> [Int] {
        // Prefer no instance if the user has asked for a specific distribution of calls, by a strategy other than
        // `leastRequest` or by unequal weights (as in a canary rollout).
        let weight = targets[0].instance.weight
        guard configuration.balancing == .leastRequest, targets.allSatisfy({ $0.instance.weight == weight }) else {
            return []
        }
        let local = targets.indices.filter { targets[$0].local != nil }
        return local.count < targets.count ? local : []
    }
}
