public import ApusPrimitives

/// Permission for one call to a host. The detector uses it to ignore calls that began before the host's last ejection.
public struct OutlierPermit: Hashable, Sendable {
    let period: UInt64
    /// The ID of the trial call (probe) that tests a host after its ejection; nil for an ordinary call.
    let probe: UInt64?
}

/// Why a host was ejected.
public enum EjectionReason: Hashable, Sendable {
    case failuresInARow(Int)
    /// The host failed its trial call, which is the first call after an ejection.
    case probe
    /// The host's success rate was below `limit`, a threshold that is computed from the rates of the healthy hosts.
    case successRate(Double, limit: Double)
}

/// Detects hosts that perform worse than their peers, and ejects them temporarily.
///
/// This follows Envoy's outlier detection and slow start. A host is ejected after consecutive failures, or if its
/// success rate is several standard deviations below the mean. Repeated ejections last longer, and only a share of the
/// hosts can be ejected. A returning host must pass one trial call (probe), and then regains its weight gradually. This
/// is a value type that keeps a fixed amount of state per host. Once per interval, `record` scans all hosts.
public struct OutlierDetector<Host: Hashable & Sendable>: Sendable {
    public typealias Configuration = OutlierConfiguration
    public typealias Permit = OutlierPermit

    /// How a call ended.
    public enum Outcome: Hashable, Sendable {
        case success
        /// The host returned an error. The request itself may be at fault, and could fail on every host. So at most
        /// `maxEjectedShare` of the hosts are ejected for errors. That limit is never less than one host.
        case failure
        /// The host did not respond. `maxEjectedShare` does not apply, but one host always stays in service.
        case unreachable
        /// The call says nothing about the host's health, and is not counted.
        case ignored
    }

    public struct Ejection: Sendable {
        public let host: Host
        public let until: MonotonicTime
        public let reason: EjectionReason
    }

    public private(set) var configuration: Configuration
    /// The hosts, in the order given to `update`.
    public private(set) var hosts: [Host] = []
    private var health: [HostHealth] = []
    private var index: [Host: Int] = [:]
    private var intervalStart: MonotonicTime?
    /// The number of hosts that are ejected, being probed, or still ramping up their traffic after an ejection.
    private var unsettled = 0

    public init(configuration: Configuration = Configuration()) {
        self.configuration = configuration
    }

    /// Whether every host has its full weight, so that a balancer can skip `weight(of:at:)`.
    public var isQuiet: Bool { unsettled == 0 }

    /// Replaces the list of hosts. Those that remain keep their state, and duplicates are ignored.
    public mutating func update(_ list: some Sequence<Host>) {
        var newHosts: [Host] = []
        var newHealth: [HostHealth] = []
        var newIndex: [Host: Int] = [:]
        for host in list where newIndex[host] == nil {
            newIndex[host] = newHosts.count
            newHosts.append(host)
            newHealth.append(index[host].map { health[$0] } ?? HostHealth())
        }
        (hosts, health, index) = (newHosts, newHealth, newIndex)
        unsettled = health.count { !$0.isSettled }
    }

    /// Returns the share of its usual traffic that the host should get: 0 to 1, and 1 for an unknown host.
    ///
    /// - An ejected host has weight 0.
    /// - When the ejection ends, the host has weight 1 until it gets a trial call, and 0 while that call runs.
    /// - After a successful trial, the weight rises from 0.1 to 1 over the configured `slowStart` period.
    ///
    /// A load balancer should use the weight as the probability of keeping the host as a candidate. If no candidate
    /// remains, it should use any host with a weight above 0, or else any host.
    public func weight(of host: Host, at now: MonotonicTime) -> Double {
        guard unsettled > 0, let position = index[host] else { return 1 }
        return health[position].weight(at: now, configuration)
    }

    public func isEjected(_ host: Host, at now: MonotonicTime) -> Bool {
        guard unsettled > 0, let position = index[host] else { return false }
        return health[position].isEjected(at: now)
    }

    public func ejectedCount(at now: MonotonicTime) -> Int {
        unsettled == 0 ? 0 : health.count { $0.isEjected(at: now) }
    }

    /// Starts a call to the host. Pass the permit to `record` when the call ends.
    @specialized(where Host == Int)
    public mutating func began(_ host: Host, at now: MonotonicTime) -> Permit {
        guard let position = index[host] else { return Permit(period: 0, probe: nil) }
        return health[position].began(at: now, configuration)
    }

    /// Records the outcome of a call.
    ///
    /// - Returns: the hosts that were just ejected, by this outcome or by the periodic comparison of success rates.
    @specialized(where Host == Int)
    public mutating func record(_ host: Host, _ permit: Permit, _ outcome: Outcome, at now: MonotonicTime) -> [Ejection]
    {
        let found = endInterval(at: now)
        guard let position = index[host] else { return found }
        let wasSettled = health[position].isSettled
        defer { unsettled += (wasSettled ? 1 : 0) - (health[position].isSettled ? 1 : 0) }
        switch outcome {
        case .ignored: health[position].ended(permit)
        case .success: health[position].succeeded(permit, at: now, configuration)
        case .failure, .unreachable:
            guard let reason = health[position].failed(permit, configuration) else { break }
            guard mayEject(position, isUnreachable: outcome == .unreachable, at: now) else {
                health[position].spared(at: now, configuration)
                break
            }
            let until = health[position].eject(at: now, configuration)
            return found + [Ejection(host: host, until: until, reason: reason)]
        }
        return found
    }

    /// Changes the settings. Ejected hosts stay out, for at most the new `maxEjection`.
    public mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        self.configuration = configuration
        for position in health.indices { health[position].limit(at: now, configuration) }
    }

    private func mayEject(_ position: Int, isUnreachable: Bool, at now: MonotonicTime) -> Bool {
        let out = ejectedCount(at: now)
        guard hosts.count - out > 1 else { return false }
        return isUnreachable || out < max(Int(configuration.maxEjectedShare * Double(hosts.count) + 1e-9), 1)
    }

    /// If the current interval is over, ejects the hosts with an unusually low success rate and starts a new interval.
    private mutating func endInterval(at now: MonotonicTime) -> [Ejection] {
        guard let start = intervalStart else {
            intervalStart = now
            return []
        }
        let elapsed = (now - start).nanoseconds
        guard elapsed >= configuration.interval.nanoseconds else { return [] }
        intervalStart = now
        let count = elapsed / configuration.interval.nanoseconds
        var ejections: [Ejection] = []
        for (position, reason) in outliers() where mayEject(position, isUnreachable: false, at: now) {
            let until = health[position].eject(at: now, configuration)
            ejections.append(Ejection(host: hosts[position], until: until, reason: reason))
            unsettled += 1
        }
        for position in health.indices { health[position].intervalsEnded(count, at: now, configuration) }
        unsettled = health.count { !$0.isSettled }
        return ejections
    }

    private func outliers() -> [(position: Int, reason: EjectionReason)] {
        let compared = health.indices.filter {
            guard case .healthy = health[$0].phase else { return false }
            return health[$0].calls >= configuration.successRateMinimumCalls
        }
        guard compared.count >= configuration.successRateMinimumHosts else { return [] }
        let rates = compared.map { Double(health[$0].successes) / Double(health[$0].calls) }
        let mean = rates.reduce(0, +) / Double(rates.count)
        let variance = rates.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(rates.count)
        let limit =
            mean - max(configuration.successRateFactor * variance.squareRoot(), configuration.successRateMargin)
        return zip(compared, rates).filter { $0.1 < limit }.sorted { ($0.1, $0.0) < ($1.1, $1.0) }
            .map { ($0.0, .successRate($0.1, limit: limit)) }
    }
}
