import ApusPrimitives
import ApusTraffic
import NIOCore

/// The routing state that all event loops share: the policy, and the current state of each canary and mirror.
struct Routing: Sendable {
    typealias Now = @Sendable () -> MonotonicTime

    let policy: GatewayPolicy
    let now: Now
    /// Holds the access filters of all routes. The gateway assigns this property before it builds the routers.
    var access = AccessState()
    /// The canary and mirrors of each route, by route index.
    private(set) var rollouts: [RolloutState?]

    init(_ routes: [GatewayRoute]) { self.init(GatewayPolicy(routes)) }

    init(_ policy: GatewayPolicy, now: @escaping Now = { MonotonicTime(NIODeadline.now()) }) {
        self.policy = policy
        self.now = now
        rollouts = policy.routes.map { RolloutState($0.traffic) }
    }

    /// Returns the state for a new policy. Unchanged canaries keep their state, so a stopped canary stays stopped.
    func replacing(_ policy: GatewayPolicy) -> Routing {
        var (next, old) = (Routing(policy, now: now), rollouts.compactMap(\.self))
        for (index, route) in policy.routes.map(\.traffic).enumerated() where next.rollouts[index] != nil {
            guard let same = old.firstIndex(where: { $0.name == route.name && $0.canary?.plan == route.canary }) else {
                continue
            }
            next.rollouts[index]?.inherit(from: old.remove(at: same))
        }
        return next
    }

    var canaries: [Canary] { rollouts.compactMap { $0?.canary } }

    var report: String {
        let lines = rollouts.flatMap { $0?.report ?? [] }
        return (lines.isEmpty ? "no canaries or mirrors" : lines.joined(separator: "\n")) + "\n"
    }
}
