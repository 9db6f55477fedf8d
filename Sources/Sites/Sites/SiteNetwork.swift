import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
public import ApusSiteHealth
import Foundation
public import Logging
public import ServiceLifecycle

/// One process's connections to all sites: it probes their endpoints, maintains a `SiteView`, and carries calls.
///
/// ```swift
/// let network = SiteNetwork(try SiteMap(contentsOf: "sites.yaml"), local: "lisbon", logger: logger)
/// // Run it as a `Service`, beside a `SiteEndpoint` if this process serves other sites.
/// if network.view["oslo"]?.condition == .up { try await network.call(Stock.borrow, request, at: "oslo") }
/// ```
public final class SiteNetwork: Service {
    struct State {
        var health: SiteHealth
        var drill: SiteDrill?
        /// When `drill` was last known to be current. A health probe's response updates `drill` only if the probe was
        /// sent after this time; an older response may be stale. While this process hosts a `SiteEndpoint`, the
        /// endpoint sets `drill` directly, and this time is `.distantFuture`.
        var ignoresDrillsUntil = MonotonicTime(nanoseconds: .min)
        /// The error of each endpoint whose last probe failed.
        var failures: [SiteEndpointID: String] = [:]
        /// The endpoint that currently gets each site's calls.
        var chosen: [String: SiteEndpointID] = [:]
        /// When probing started; nil while the service is not running.
        var probingSince: MonotonicTime?
    }

    public let map: SiteMap
    /// The site of this process.
    public let local: String?
    let settings: SiteSettings
    let logger: Logger
    let links: [EndpointLink]
    let activity: SiteActivity
    let state: Locked<State>
    let time = TimeSource.continuous

    /// - Parameter local: The site of this process, or nil if it has none. `run` throws if `map` lacks that site.
    public init(_ map: SiteMap, local: String?, settings: SiteSettings = SiteSettings(), logger: Logger) {
        let logger: Logger = logger.lateBound
        (self.map, self.local, self.settings, self.logger) = (map, local, settings, logger)
        links = map.links()
        activity = SiteActivity(linger: settings.timing.silence / 2)
        let sites = map.sites.map { (name: $0.name, endpoints: $0.links.count) }
        state = Locked(State(health: SiteHealth(sites: sites, local: local, timing: settings.timing, at: time.now())))
    }

    /// The health of all sites as seen from here. While the local site simulates an outage (`SiteDrill.fail`), it is
    /// shown as `down` and without a majority.
    public var view: SiteView {
        var (view, drill) = state.withLock { ($0.health.view, $0.drill) }
        guard drill == .fail else { return view }
        view.hasMajority = false
        for site in view.sites.indices {
            view.sites[site].condition = view.sites[site].name == local ? .down : .unknown
        }
        return view
    }

    /// The failover drill that is in progress at this process's site, if any.
    public var drill: SiteDrill? { state.withLock { $0.drill } }

    /// Probes the endpoints of the sites until graceful shutdown or cancellation.
    ///
    /// - Throws: `SiteError` `.invalidRequest` if the map lacks the local site.
    public func run() async throws {
        if let local { _ = try map.site(named: local) }
        activity.record()
        state.withLock { state in
            state.probingSince = time.now()
            state.health.start(at: time.now())
        }
        defer { state.withLock { $0.probingSince = nil } }
        try await runUntilShutdown { [self] in
            try await withThrowingDiscardingTaskGroup { group in
                for link in links { group.addTask { [self] in await LinkProber(link, of: self).run() } }
                group.addTask { [self] in await recordMetrics() }
                try await evaluate()
            }
        }
    }

    /// The wall-clock time in microseconds since 1970, plus the simulated clock skew `clockError`.
    var microseconds: Int64 { Int64(Date().timeIntervalSince1970 * 1e6) + settings.clockError.nanoseconds / 1000 }

    var otherSites: [String] { map.sites.map(\.name).filter { $0 != local } }

    /// Records the state of an endpoint that this process hosts; nil means that the endpoint has closed. During a
    /// simulated outage (the drill `.fail`), the endpoint is reported as closed too.
    func announce(_ endpointState: SiteEndpointState?, drill: SiteDrill?, of endpoint: SiteEndpointID) {
        state.withLock { state in
            state.drill = drill
            state.ignoresDrillsUntil = endpointState == nil ? time.now() : .distantFuture
            state.health.announce(drill == .fail ? nil : endpointState, endpoint: endpoint, at: time.now())
            state.health.tick(at: time.now())
        }
    }

    private var areOthersPrompt: Bool {
        let prompt: [SiteEndpointID] = state.withLock { state in
            links.map(\.endpoint).filter { state.health.isPrompt($0, at: time.now()) }
        }
        return otherSites.allSatisfy { site in prompt.contains { $0.site == site } }
    }

    private func evaluate() async throws {
        var logged = view
        while true {
            state.withLock { $0.health.tick(at: time.now()) }
            let view = view
            for (old, new) in zip(logged.sites, view.sites) where old.condition != new.condition {
                logger.log(
                    level: [.down, .minority].contains(new.condition) ? .warning : .info,
                    "the site \(new.name) is \(new.condition.rawValue)", metadata: ["was": "\(old.condition.rawValue)"])
            }
            logged = view
            if !view.sites.allSatisfy({ $0.condition == .up }) || !areOthersPrompt { activity.wake() }
            try await time.sleep(for: settings.timing.interval / 2)
        }
    }
}
