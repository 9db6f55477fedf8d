struct GatewaySnapshot: Sendable, Hashable {
    var clients = 0
    var instances = 0
    var exchanges = 0
    var inFlight = 0
    var upstreams = 0
    var idleUpstreams = 0
    var peakBuffered = 0

    func adding(_ worker: Worker) -> GatewaySnapshot {
        let sets = worker.pools.values.flatMap(\.allSets)
        var sum = self
        sum.clients += worker.clients.count + (worker.parked?.count ?? 0)
        sum.instances += sets.reduce(0) { $0 + $1.endpoints.count }
        sum.exchanges += worker.clients.reduce(worker.detached.count) { $0 + $1.requestCount }
        sum.inFlight += sets.reduce(0) { $0 + $1.inFlight }
        sum.upstreams += worker.upstreams
        sum.idleUpstreams += sets.flatMap(\.endpoints).reduce(0) { $0 + $1.idleCount }
        sum.peakBuffered = max(peakBuffered, worker.peakBuffered)
        return sum
    }
}
