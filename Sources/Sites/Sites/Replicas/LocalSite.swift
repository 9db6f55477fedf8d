public import ApusRPC
import ApusSiteHealth
public import Logging

/// The site of this process, with its view of the other sites.
public struct LocalSite: Sendable {
    public let name: String
    /// The names of the other sites, in the order of the site file.
    public let others: [String]
    /// The connections to all sites. Run this as a `Service`. Its `run()` throws if this site is not in the `SiteMap`.
    public let network: SiteNetwork

    public init(_ name: String, of map: SiteMap, settings: SiteSettings = SiteSettings(), logger: Logger) {
        self.name = name
        network = SiteNetwork(map, local: name, settings: settings, logger: logger)
        others = network.otherSites
    }

    /// Tracks whether any site has changed data recently, so that background loops can pause while none has.
    public var activity: SiteActivity { network.activity }

    /// The other sites that respond to probes from here.
    public var reachable: [String] {
        let view: SiteView = network.view
        return others.filter { view[$0]?.isReachable == true }
    }

    /// The reachable sites that are up, and therefore accept work.
    public var open: [String] {
        let view: SiteView = network.view
        return others.filter { view[$0]?.isReachable == true && view[$0]?.condition == .up }
    }

    /// Whether an operator is draining this site.
    public var isDraining: Bool { network.drill == .drain }

    /// The 503 response to send while a site that has just started is still catching up with the other sites.
    public var notCaughtUp: Problem { unavailable("has not caught up with a majority of the sites since it started") }

    /// Returns a 503 response that sends the client to another site.
    ///
    /// - Parameter reason: completes the sentence "The site NAME …".
    public func unavailable(_ reason: String) -> Problem {
        .unavailable("The site \(name) \(reason). Try another site.", policy: "site", retryAfter: .seconds(1))
    }

    /// Returns the name of the site that should handle requests for `key`, or nil if that is this site.
    ///
    /// The result is `home` as long as that site is up. Otherwise a substitute is chosen by a hash of `key`, so that
    /// all sites that agree on which sites are up choose the same substitute.
    public func destination(of key: String, home: String) -> String? {
        let candidates: [String] = (open + (isDraining ? [] : [name])).sorted()
        guard !candidates.isEmpty else { return nil }
        let substitute: String = candidates[key.utf8.reduce(0) { $0 + Int($1) } % candidates.count]
        let chosen: String = candidates.contains(home) ? home : substitute
        return chosen == name ? nil : chosen
    }
}
