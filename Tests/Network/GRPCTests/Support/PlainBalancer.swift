import ApusPlacement
import ApusPrimitives

@testable import ApusGRPC

/// A balancer with a given number of endpoints, for calls that end immediately.
struct PlainBalancer {
    enum Pick: Hashable {
        case endpoint(Int)
        case wait, fail
    }

    private(set) var balancer: Balancer

    init(policy: GRPCBalancing, count: Int, seed: UInt64 = 1) {
        var settings = GRPCClientSettings()
        settings.balancing = policy
        balancer = Balancer(settings.table, seed: seed)
        balancer.update(
            (0..<count).map { EndpointTable.Endpoint(id: "\($0)") }, states: Array(repeating: .idle, count: count))
    }

    var states: [Balancer.State] { balancer.states }

    func toConnect() -> [Int] { balancer.toConnect() }

    mutating func set(_ index: Int, _ state: Balancer.State) { balancer.set(index, state) }

    mutating func pick() -> Pick {
        switch balancer.pick(at: .zero) {
        case .endpoint(let index, let lease):
            if let lease { balancer.ended(lease, .success, at: .zero) }
            return .endpoint(index)
        case .wait: return .wait
        case .fail: return .fail
        }
    }
}
