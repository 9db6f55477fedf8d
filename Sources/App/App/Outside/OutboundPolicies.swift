import ApusObservability
import ApusPrimitives

/// The resilience policies of an `OutboundClient`: one for each host, and one for each pair of key and host.
struct OutboundPolicies: Sendable {
    private struct Host {
        let settings: ResiliencePolicy.Configuration
        let policy: ResiliencePolicy
        let metrics: PolicyMetrics?
    }

    private struct Pair: Hashable {
        let key: Int
        let host: String
    }

    private struct Keyed {
        /// Usually one. Clients with different settings do not share a policy.
        var policies: [(settings: ResiliencePolicy.Configuration, policy: ResiliencePolicy)] = []
        var lastUse: Int = 0
    }

    private struct State {
        var hosts: [Host] = []
        var keyed: [Pair: Keyed] = [:]
        var uses: Int = 0
    }

    /// Further hosts get a new policy for each call, so that URLs from users cannot fill the memory or the metrics.
    private static let maxHosts: Int = 256
    private static let maxPairs: Int = 4_096
    private static let maxSettingsOfPair: Int = 4

    private let time: TimeSource
    private let logger: Logger?
    private let state: Locked<State> = Locked(State())

    /// - Parameter logger: nil for policies without metrics and logs.
    init(time: TimeSource, logger: Logger?) {
        self.time = time
        self.logger = logger
    }

    func policy(of host: String, key: Int?, settings: ResiliencePolicy.Configuration) -> ResiliencePolicy {
        state.withLock { state in
            if let key { return policy(of: Pair(key: key, host: host), settings: settings, in: &state) }
            return entry(of: host, settings: settings, in: &state)?.policy ?? ResiliencePolicy(host, settings, on: time)
        }
    }

    /// Returns nil for a new host beyond `maxHosts`.
    private func entry(of host: String, settings: ResiliencePolicy.Configuration, in state: inout State) -> Host? {
        if let known = state.hosts.first(where: { $0.policy.name == host && $0.settings == settings }) { return known }
        guard state.hosts.count < Self.maxHosts else { return nil }
        let metrics: PolicyMetrics? = logger.map { PolicyMetrics(host, logger: $0) }
        let policy = ResiliencePolicy(host, settings, on: time, onEvent: metrics?.record)
        state.hosts.append(Host(settings: settings, policy: policy, metrics: metrics))
        return state.hosts.last
    }

    private func policy(of pair: Pair, settings: ResiliencePolicy.Configuration, in state: inout State)
        -> ResiliencePolicy
    {
        state.uses += 1
        if state.keyed[pair] == nil, state.keyed.count >= Self.maxPairs {
            // Dropping a quarter together spreads the cost of the sort over many calls.
            let oldestKept: Int = state.keyed.values.map(\.lastUse).sorted()[Self.maxPairs / 4]
            state.keyed = state.keyed.filter { $0.value.lastUse >= oldestKept }
        }
        var keyed: Keyed = state.keyed[pair] ?? Keyed()
        keyed.lastUse = state.uses
        defer { state.keyed[pair] = keyed }
        if let known = keyed.policies.first(where: { $0.settings == settings }) { return known.policy }
        // Tenants' hosts must not use up the entries of the hosts that are called without a key.
        let host: Host? =
            state.hosts.count < Self.maxHosts / 2 && logger != nil
            ? entry(of: pair.host, settings: settings, in: &state) : state.hosts.first { $0.policy.name == pair.host }
        let policy = ResiliencePolicy(pair.host, settings, on: time) { [metrics = host?.metrics] event in
            switch event {
            // The calls count for the host, but the state of one key's breaker is not that of the host.
            case .breakerChanged, .limitChanged: break
            default: metrics?.record(event)
            }
        }
        keyed.policies = keyed.policies.suffix(Self.maxSettingsOfPair - 1) + [(settings, policy)]
        return policy
    }
}
