import ApusSiteHealth

/// A site's suitability for clients, from best to worst. Responses include only the sites of the best rank.
enum SiteRank: Comparable {
    case up
    /// This server's site is partitioned, and `whenCutOff` prefers this site.
    case preferredInPartition
    /// Like `preferredInPartition`, but the site was not accepting clients when it was last seen.
    case doubtfulInPartition
    /// The site responds to probes, but no quorum has confirmed its condition yet.
    case unconfirmed
    /// The site still serves the clients that arrive.
    case draining
    /// The site serves only requests that need no other site.
    case minority
    /// Nothing is known about the site.
    case noData
    case starting
    case down

    /// Whether `local` is alive but cannot reach a majority.
    static func isPartitioned(_ local: String?, in view: SiteView) -> Bool {
        guard !view.hasMajority, let own = local.flatMap({ view[$0] }) else { return false }
        return own.condition != .down && (own.isReachable || own.condition != .unknown)
    }

    init(of site: String, local: String?, view: SiteView, whenCutOff: SteeredName.PartitionPolicy) {
        let (condition, isReachable) = (view[site]?.condition ?? .unknown, view[site]?.isReachable ?? false)
        // Another site that is reachable and up has a majority of its own.
        let isPartitioned = Self.isPartitioned(local, in: view) && !(site != local && isReachable && condition == .up)
        if isPartitioned {
            let isBeyond = site != local && !isReachable
            // In an even split, the other side has no majority either, and is no better.
            let mayHaveMajority = 2 * view.sites.count { $0.name != local && !$0.isReachable } > view.sites.count
            let isPreferred =
                switch whenCutOff {
                case .others: isBeyond || !mayHaveMajority
                case .all: true
                case .local: !isBeyond
                }
            let takesClients = ![.draining, .starting, .down].contains(condition)
            if isPreferred, takesClients || isBeyond {
                self = takesClients ? .preferredInPartition : .doubtfulInPartition
                return
            }
        }
        self =
            switch condition {
            case .up: isPartitioned ? .minority : .up
            case .unknown: isPartitioned ? .minority : isReachable ? .unconfirmed : .noData
            case .draining: .draining
            case .minority: .minority
            case .starting: .starting
            case .down: .down
            }
    }
}
