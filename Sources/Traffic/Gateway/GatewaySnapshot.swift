/// How much of everything there is at one moment.
struct GatewaySnapshot: Sendable, Hashable {
    var clients = 0
    var instances = 0
    var exchanges = 0
    var inFlight = 0
    var upstreams = 0
    var idleUpstreams = 0
    var peakBuffered = 0

    init() {}

    init(_ worker: Worker) {
        let sets = worker.pools.values.flatMap(\.allSets)
        clients = worker.clients.count + (worker.parked?.count ?? 0)
        instances = sets.reduce(0) { $0 + $1.endpoints.count }
        exchanges = worker.clients.reduce(worker.detached.count) { $0 + $1.requestCount }
        inFlight = sets.reduce(0) { $0 + $1.inFlight }
        upstreams = worker.upstreams
        idleUpstreams = sets.flatMap(\.endpoints).reduce(0) { $0 + $1.idleCount }
        peakBuffered = worker.peakBuffered
    }

    static func + (left: Self, right: Self) -> Self {
        var sum = left
        sum.clients += right.clients
        sum.instances += right.instances
        sum.exchanges += right.exchanges
        sum.inFlight += right.inFlight
        sum.upstreams += right.upstreams
        sum.idleUpstreams += right.idleUpstreams
        sum.peakBuffered = max(left.peakBuffered, right.peakBuffered)
        return sum
    }
}
