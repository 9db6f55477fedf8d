import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore

/// The instances of one service as one event loop sees them: chosen by a table, with their connections. Stays on its event
/// loop.
final class EndpointSet {
    /// How old the view of the directory may be.
    static let maxAge = TimeAmount.milliseconds(20)

    /// Leave for one request to one instance; goes back with `finish`.
    struct Placed {
        let endpoint: Endpoint
        let lease: EndpointTable.Lease
    }

    let service: String
    /// In the order of the table.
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

    /// The instance for the next attempt, apart from those already tried.
    func place(for key: Bytes? = nil, besides tried: [EndpointTable.ID] = [], at now: NIODeadline) -> Placed? {
        refresh(at: now)
        // It throws for breakers only, and has none.
        guard let lease = try? table.choose(for: key, besides: tried, at: MonotonicTime(now)) else { return nil }
        return Placed(endpoint: endpoints[lease.position], lease: lease)
    }

    /// The same instance once more; nil when it is gone.
    func placeAgain(_ placed: Placed, at now: NIODeadline) -> Placed? {
        guard let lease = try? table.lease(placed.lease.id, at: MonotonicTime(now)) else { return nil }
        return Placed(endpoint: placed.endpoint, lease: lease)
    }

    /// Whether an instance that takes requests, is not ejected and is not among `tried` is left.
    func hasAlternative(to tried: [EndpointTable.ID], at now: NIODeadline) -> Bool {
        table.alternative(to: tried, at: MonotonicTime(now)) == .healthy
    }

    /// Whether a request would find an endpoint, even an ejected one.
    func hasReadyEndpoint(at now: NIODeadline) -> Bool { table.alternative(to: [], at: MonotonicTime(now)) != nil }

    /// What became of a request: a response has begun, or the connection failed. Responses eject no more than a share of the
    /// instances, since one bad request repeated often enough could otherwise eject them all.
    ///
    /// - Returns: the identifiers of instances that are left out from now on.
    func record(_ placed: Placed, _ outcome: EndpointTable.Outcome, at now: NIODeadline) -> [String] {
        table.record(placed.lease, outcome, at: MonotonicTime(now)).ejected.map(\.endpoint.id)
    }

    /// The request is over, for this instance.
    func finish(_ placed: Placed, at now: NIODeadline) {
        table.finish(placed.lease, .ignored, at: MonotonicTime(now))
    }

    var inFlight: Int { table.inFlight }

    /// A request comes in; it pays for a share of a second attempt.
    func requestBegan(at now: NIODeadline) {
        budget.recordCall(at: MonotonicTime(now))
    }

    /// Leave to send a request to a second instance.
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

    /// Reloads the instances unless they are recent.
    func refresh(at now: NIODeadline) {
        if let refreshed, now < refreshed + Self.maxAge, !endpoints.isEmpty { return }
        reload(at: now)
    }

    /// Reads the instances again. Those that stay keep their health and their connections.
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
    /// The same moment on the same clock.
    init(_ deadline: NIODeadline) {
        self.init(nanoseconds: Int64(clamping: deadline.uptimeNanoseconds))
    }
}
