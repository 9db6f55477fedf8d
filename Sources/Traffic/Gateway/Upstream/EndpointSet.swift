import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore

/// The endpoints of one service on one event loop, and the `EndpointTable` that balances between them.
final class EndpointSet {
    static let maxAge = TimeAmount.milliseconds(20)

    /// A lease on one instance for one request. Release it with `finish`.
    struct Selection {
        let endpoint: Endpoint
        let lease: EndpointTable.Lease
    }

    let service: String
    /// The endpoints, in the same order as in `table`.
    private(set) var endpoints: [Endpoint] = []
    private let instances: (String) -> [ServiceInstance]
    let locator: EndpointLocator?
    private(set) var budget: RetryBudget
    private var table: EndpointTable
    private var refreshed: NIODeadline?

    init(
        service: String, table configuration: EndpointTable.Configuration = EndpointTable.Configuration(),
        retryBudget: RetryBudget.Configuration = RetryBudget.Configuration(), seed: UInt64,
        locator: EndpointLocator? = nil, instances: @escaping (String) -> [ServiceInstance]
    ) {
        self.service = service
        self.instances = instances
        self.locator = locator
        table = EndpointTable(configuration, seed: seed)
        budget = RetryBudget("retry-budget", configuration: retryBudget)
    }

    /// Chooses an instance for the next attempt to send a request, excluding the instances in `tried`.
    func select(for key: Bytes? = nil, besides tried: [EndpointTable.ID] = [], at now: NIODeadline) -> Selection? {
        refresh(at: now)
        // `try?` hides no error: `choose` throws only for an open circuit breaker, and `table` has none.
        guard let lease = try? table.choose(for: key, besides: tried, at: MonotonicTime(now)) else { return nil }
        return Selection(endpoint: endpoints[lease.position], lease: lease)
    }

    /// Leases the instance of `selection` for another attempt. Returns nil if that instance has been removed.
    func selectAgain(_ selection: Selection, at now: NIODeadline) -> Selection? {
        guard let lease = try? table.lease(selection.lease.id, at: MonotonicTime(now)) else { return nil }
        return Selection(endpoint: selection.endpoint, lease: lease)
    }

    /// Returns whether an instance outside `tried` is ready for requests and not ejected by outlier detection.
    func hasAlternative(to tried: [EndpointTable.ID], at now: NIODeadline) -> Bool {
        table.alternative(to: tried, at: MonotonicTime(now)) == .healthy
    }

    /// Returns whether any endpoint can be chosen for a request, even one that outlier detection has ejected.
    func hasReadyEndpoint(at now: NIODeadline) -> Bool { table.alternative(to: [], at: MonotonicTime(now)) != nil }

    /// Records an attempt's outcome for outlier detection. Error responses can eject only a limited share of the
    /// instances, since a client could otherwise get them all ejected by repeating a request that always fails.
    ///
    /// - Returns: the IDs of the newly ejected instances.
    func record(_ selection: Selection, _ outcome: EndpointTable.Outcome, at now: NIODeadline) -> [String] {
        table.record(selection.lease, outcome, at: MonotonicTime(now)).ejected.map(\.endpoint.id)
    }

    func finish(_ selection: Selection, at now: NIODeadline) {
        table.finish(selection.lease, .ignored, at: MonotonicTime(now))
    }

    var inFlight: Int { table.inFlight }

    func requestBegan(at now: NIODeadline) {
        budget.recordCall(at: MonotonicTime(now))
    }

    func mayTryAgain(at now: NIODeadline) -> Bool {
        budget.withdraw(at: MonotonicTime(now))
    }

    func closeIdle(since limit: NIODeadline) {
        for endpoint in endpoints { endpoint.closeIdle(since: limit) }
    }

    func removeAll() {
        for endpoint in endpoints { endpoint.remove() }
        endpoints = []
        table.update([])
    }

    func refresh(at now: NIODeadline) {
        if let refreshed, now < refreshed + Self.maxAge, !endpoints.isEmpty { return }
        reload(at: now)
    }

    /// Updates the endpoints from the instance list. Unchanged endpoints keep their health and their connections.
    func reload(at now: NIODeadline) {
        refreshed = now
        let listed: [ServiceInstance] = instances(service)
        let current: [UpstreamTarget] = locator?.targets(of: listed) ?? listed.map { UpstreamTarget(instance: $0) }
        guard current.count != endpoints.count || !zip(current, endpoints).allSatisfy({ $0 == $1.target }) else {
            return
        }
        var old = endpoints
        endpoints = current.map { target in
            guard let index = old.firstIndex(where: { $0.update(target) }) else { return Endpoint(target) }
            return old.remove(at: index)
        }
        table.update(
            current.map {
                EndpointTable.Endpoint(
                    id: $0.id, address: $0.location, weight: $0.instance.weight, zone: $0.instance.zone,
                    isReady: $0.isReady)
            })
        for endpoint in old { endpoint.remove() }
    }
}

extension MonotonicTime {
    init(_ deadline: NIODeadline) {
        self.init(nanoseconds: Int64(clamping: deadline.uptimeNanoseconds))
    }
}
