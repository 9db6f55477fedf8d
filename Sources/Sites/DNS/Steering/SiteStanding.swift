import ApusSiteHealth

/// How good a site is for clients, from the best to the last resort. Only sites of the best standing are answered.
enum SiteStanding: Comparable {
    case up
    /// This server's site is cut off, and this one is among those that it prefers then.
    case preferredInCut
    /// The same, but it was last known not to take clients.
    case doubtfulInCut
    /// It answers probes, and no quorum has judged it yet.
    case unconfirmed
    /// It still serves who comes.
    case draining
    /// It serves what needs no other site.
    case minority
    /// Nothing is known of it.
    case unheard
    case starting
    case down

    /// Whether `local` lives, but reaches no majority.
    static func isCutOff(_ local: String?, in view: SiteView) -> Bool {
        guard !view.hasMajority, let own = local.flatMap({ view[$0] }) else { return false }
        return own.condition != .down && (own.isReachable || own.condition != .unknown)
    }

    init(of site: String, local: String?, view: SiteView, whenCutOff: SteeredName.CutOffAnswer) {
        let (condition, isReachable) = (view[site]?.condition ?? .unknown, view[site]?.isReachable ?? false)
        // Another site that answers and is up has a majority of its own.
        let isCutOff = Self.isCutOff(local, in: view) && !(site != local && isReachable && condition == .up)
        if isCutOff {
            let isBeyond = site != local && !isReachable
            // Of two sites, or four in halves, the other side has no majority either, and is no better.
            let mayHaveMajority = 2 * view.sites.count { $0.name != local && !$0.isReachable } > view.sites.count
            let isPreferred =
                switch whenCutOff {
                case .others: isBeyond || !mayHaveMajority
                case .all: true
                case .local: !isBeyond
                }
            let takesClients = ![.draining, .starting, .down].contains(condition)
            if isPreferred, takesClients || isBeyond {
                self = takesClients ? .preferredInCut : .doubtfulInCut
                return
            }
        }
        self =
            switch condition {
            case .up: isCutOff ? .minority : .up
            case .unknown: isCutOff ? .minority : isReachable ? .unconfirmed : .unheard
            case .draining: .draining
            case .minority: .minority
            case .starting: .starting
            case .down: .down
            }
    }
}
