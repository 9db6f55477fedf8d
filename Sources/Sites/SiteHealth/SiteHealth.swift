package import ApusPrimitives

/// One process's failure detector for all sites.
///
/// Each probe response gossips the last heartbeat of every endpoint, so heartbeats travel around a broken link. A site
/// is down when a majority has reported since it fell silent, and none of them has heard from it.
package struct SiteHealth: Sendable {
    struct Heartbeat: Sendable {
        var state: SiteEndpointState
        var hasMajority: Bool
        /// A lower bound on the true time, so that gossip cannot make a heartbeat younger.
        var time: MonotonicTime
    }

    /// The state of all sites as of the last `tick`.
    package internal(set) var view: SiteView
    let endpoints: [[SiteEndpointID]]
    /// The index of this process's site in `endpoints`.
    let local: Int?
    let timing: SiteTiming
    var started: MonotonicTime
    var heartbeats: [SiteEndpointID: Heartbeat] = [:]
    var trips: [SiteEndpointID: RoundTrips] = [:]
    /// The endpoints of this process.
    var own: [SiteEndpointID: SiteEndpointState] = [:]
    /// The latest heartbeat of this site that another site is known to have received.
    var echo: MonotonicTime
    var majority = FlapDamper()
    var dampers: [FlapDamper]

    /// - Parameters:
    ///   - sites: Each site's name and number of endpoints.
    ///   - local: The site of this process, or nil if it belongs to none.
    package init(
        sites: [(name: String, endpoints: Int)], local: String?, timing: SiteTiming = SiteTiming(),
        at now: MonotonicTime
    ) {
        endpoints = sites.map { site in (0..<site.endpoints).map { SiteEndpointID(site: site.name, index: $0) } }
        self.local = sites.firstIndex { $0.name == local }
        (self.timing, started, echo) = (timing, now, now)
        dampers = sites.map { _ in FlapDamper() }
        view = SiteView(sites: sites.map { SiteStatus(name: $0.name) })
    }

    /// Marks the start of probing, from which silence is measured.
    package mutating func start(at now: MonotonicTime) { (started, echo) = (now, max(echo, now)) }

    /// Sets the state that a local endpoint reports, or nil once it has closed.
    package mutating func announce(_ state: SiteEndpointState?, endpoint: SiteEndpointID, at now: MonotonicTime) {
        // Give the others time to hear from an endpoint that has just opened.
        if own.isEmpty { echo = max(echo, now) }
        own[endpoint] = state
    }

    /// Processes a probe response. Records of unknown endpoints are ignored.
    ///
    /// - Parameter clockOffset: How far the endpoint's wall clock is ahead, as this probe measured it.
    package mutating func answered(
        by endpoint: SiteEndpointID, with records: [SiteEndpointRecord], clockOffset: Duration, asked: MonotonicTime,
        at now: MonotonicTime
    ) {
        trips[endpoint, default: RoundTrips()].add(asked: asked, answered: now, clockOffset: clockOffset)
        for record in records {
            guard let site = endpoints.firstIndex(where: { $0.contains(record.endpoint) }) else { continue }
            let time = asked - .milliseconds(record.ageMilliseconds)
            if site == local, endpoint.site != record.endpoint.site { echo = max(echo, time) }
            guard heartbeats[record.endpoint].map({ time > $0.time }) ?? true else { continue }
            heartbeats[record.endpoint] = Heartbeat(state: record.state, hasMajority: record.hasMajority, time: time)
        }
    }

    /// Returns the heartbeats that a local endpoint includes in a probe response.
    package func records(at now: MonotonicTime) -> [SiteEndpointRecord] {
        endpoints.joined().compactMap { endpoint in
            guard let heartbeat = heartbeats[endpoint] else { return nil }
            let age = own[endpoint] == nil ? ((now - heartbeat.time).nanoseconds + 999_999) / 1_000_000 : 0
            guard let age = UInt32(exactly: age) else { return nil }
            return SiteEndpointRecord(
                endpoint: endpoint, state: heartbeat.state, hasMajority: heartbeat.hasMajority, ageMilliseconds: age)
        }
    }

    /// The smoothed round trip to an endpoint, or nil if it has never responded.
    package func latency(of endpoint: SiteEndpointID) -> Duration? { trips[endpoint]?.latency }

    /// Returns whether an endpoint has responded recently enough to count as reachable.
    package func reaches(_ endpoint: SiteEndpointID, at now: MonotonicTime) -> Bool {
        trips[endpoint].map { now - $0.lastSuccess <= timing.silence + slack(for: $0.latency) } ?? false
    }

    /// Returns whether an endpoint's responses arrive with their usual delay.
    package func isPrompt(_ endpoint: SiteEndpointID, at now: MonotonicTime) -> Bool {
        trips[endpoint].map { now - $0.lastSuccess <= timing.responseTimeout(latency: $0.latency) + $0.latency }
            ?? false
    }

    func slack(for latency: Duration) -> Duration { min(latency * 2, timing.silence / 4) }
}
