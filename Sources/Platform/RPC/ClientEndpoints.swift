import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience

/// What a client knows of the instances that it calls: a table of endpoints for each service.
struct ClientEndpoints {
    /// An instance, and the way to it when it is in this process.
    final class Target: Sendable {
        let instance: ServiceInstance
        let local: LocalEndpoint?

        init(_ instance: ServiceInstance) { (self.instance, local) = (instance, .of(instance)) }
    }

    /// Leave for one call to one instance; to be given back with `finish`.
    struct Lease {
        let target: Target
        let endpoint: EndpointTable.Lease

        var instance: ServiceInstance { target.instance }
        var local: LocalEndpoint? { target.local }
    }

    private final class Service {
        var table: EndpointTable
        /// What was listed last; only a change is looked at.
        var instances: [ServiceInstance] = []
        var targets: [Target] = []

        init(table: EndpointTable) { self.table = table }
    }

    private let configuration: EndpointTable.Configuration
    /// Of services that had an instance.
    private var services: [String: Service] = [:]
    private var random: SeededRandom

    init(_ configuration: EndpointTable.Configuration, seed: UInt64) {
        self.configuration = configuration
        random = SeededRandom(seed: seed)
    }

    /// An instance for the next call that was not tried for this request.
    ///
    /// - Parameters:
    ///   - instances: all of the service.
    ///   - key: requests with the same one go to the same instance, with `Balancing.consistentHash`.
    /// - Returns: nil when there is none.
    /// - Throws: the `ResilienceError` of a breaker, when breakers refuse all that are left.
    mutating func pick(
        from instances: [ServiceInstance], for key: String?, besides tried: [EndpointTable.ID], at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        guard let service = update(instances) else { return nil }
        let key = configuration.balancing == .consistentHash ? key.map { Bytes($0) } : nil
        let lease = try service.table.choose(for: key, besides: tried, at: now)
        return lease.map { Lease(target: service.targets[$0.position], endpoint: $0) }
    }

    /// The instance that `key` belongs to, whether it works or not.
    mutating func owner(of key: String, in instances: [ServiceInstance]) -> ServiceInstance? {
        update(instances).flatMap { $0.table.owner(of: Bytes(key)) }.map { instances[$0.position] }
    }

    /// - Throws: the refusal of the owner's breaker.
    mutating func pickOwner(
        of key: String, from instances: [ServiceInstance], at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        guard let service = update(instances), let owner = service.table.owner(of: Bytes(key)),
            let lease = try service.table.lease(owner.id, at: now)
        else { return nil }
        return Lease(target: service.targets[lease.position], endpoint: lease)
    }

    /// Whether there is an instance that was not tried and would be called.
    mutating func hasOther(
        than tried: [EndpointTable.ID], in instances: [ServiceInstance], at now: MonotonicTime
    ) -> Bool {
        update(instances).flatMap { $0.table.alternative(to: tried, at: now) } != nil
    }

    /// For a call that goes on; `finish` follows.
    mutating func record(_ lease: Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime) {
        services[lease.instance.service]?.table.record(lease.endpoint, outcome, at: now)
    }

    mutating func finish(
        _ lease: Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime
    ) -> EndpointTable.Change {
        services[lease.instance.service]?.table.finish(lease.endpoint, outcome, at: now) ?? EndpointTable.Change()
    }

    /// - Returns: their service; nil without an instance.
    private mutating func update(_ instances: [ServiceInstance]) -> Service? {
        guard !instances.isEmpty else { return nil }
        guard let service = services[instances[0].service] else {
            services[instances[0].service] = Service(table: EndpointTable(configuration, seed: random.next()))
            return update(instances)
        }
        if service.instances != instances {
            service.targets = instances.map(Target.init)
            service.table.update(instances.map { EndpointTable.Endpoint($0) })
        }
        // Also when they are equal: the same storage is compared at once.
        service.instances = instances
        return service
    }
}
