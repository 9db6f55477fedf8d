import ApusPlacement
import ApusPrimitives

/// Simulates slow or dead instances, and a caller that asks an `EndpointTable` for each call.
struct EndpointSimulation {
    struct Instance {
        var id: String
        var latency = Duration.milliseconds(10)
        var weight = 100
        var zone: String?
        var isDead = false
    }

    private struct Call {
        let lease: EndpointTable.Lease
        let end: MonotonicTime
        let outcome: EndpointTable.Outcome
    }

    private(set) var now = MonotonicTime.zero
    private(set) var table: EndpointTable
    /// Where each call went, in their order.
    private(set) var taken: [String] = []
    private var instances: [Instance]
    private var underWay: [Call] = []

    init(_ instances: [Instance], _ configuration: EndpointTable.Configuration, seed: UInt64 = 1) {
        self.instances = instances
        table = EndpointTable(configuration, seed: seed)
        table.update(instances.map { EndpointTable.Endpoint(id: $0.id, weight: $0.weight, zone: $0.zone) })
    }

    /// One call after the other, whether or not those before have ended.
    mutating func run(_ calls: Int, every interval: Duration = .milliseconds(5), key: (Int) -> Bytes? = { _ in nil }) {
        for number in 0..<calls {
            now = now + interval
            endCalls()
            guard let lease = try? table.choose(for: key(number), at: now) else { continue }
            let instance = instances[lease.position]
            taken.append(instance.id)
            underWay.append(
                Call(
                    lease: lease, end: now + (instance.isDead ? .microseconds(100) : instance.latency),
                    outcome: instance.isDead ? .unreachable : .success))
        }
    }

    func count(_ id: String) -> Int { taken.count { $0 == id } }

    mutating func forgetCounts() { taken = [] }

    private mutating func endCalls() {
        let ended = underWay.filter { $0.end <= now }.sorted { $0.end < $1.end }
        underWay.removeAll { $0.end <= now }
        for call in ended { table.finish(call.lease, call.outcome, at: call.end) }
    }
}
