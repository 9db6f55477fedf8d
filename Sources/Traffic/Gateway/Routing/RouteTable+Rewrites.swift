import ApusHTTP
import ApusPatterns
import ApusTraffic

/// Keeps a rewrite from bypassing access checks. If one route rewrites `/public/*` to `/api/*`, then a request for
/// `/public/admin` must also pass the checks of the route for `/api/admin`.
extension RouteTable {
    /// Applies the path rewrite of the rule `own` to the request. Returns every way in which a service might read the
    /// new path, such as decoded or in lower case. Returns `[]` if there is no rewrite, or if no route restricts
    /// access.
    func rewrittenPaths(of head: RequestHead, by own: RuleTable.Rule) -> [[UInt8]] {
        guard guardedRules != nil else { return [] }
        let paths: [[UInt8]] = traffic[own.route].pathRewrites.flatMap { rewrite -> [[UInt8]] in
            guard let new = rewrite.apply(toSent: head.text(head.path), matchedBy: own.match.path) else { return [] }
            let raw = Array(new.utf8.prefix { $0 != UInt8(ascii: "?") })
            guard let readings = raw.withUnsafeBytes(PathReadings.init) else { return [raw] }
            let further: [[UInt8]]? = raw.withUnsafeBytes { try? RoutingPath.allReadings(of: $0) }
            return readings.strict + readings.lenient + (further ?? [])
        }
        return paths.flatMap { path -> [[UInt8]] in
            let lowercased: [UInt8] = path.map(ASCII.lowercase)
            return lowercased == path ? [path] : [path, lowercased]
        }
    }

    /// Keeps a path rewrite from bypassing access checks. If the rule `own` rewrote the request `view` to `/api/admin`,
    /// this returns the index of the rule for `/api/admin`, whose checks must pass too. Returns nil if no such checks
    /// apply, for example because the two rules lead to different services.
    func rule(protecting view: RequestView, rewrittenBy own: RuleTable.Rule) -> Int? {
        guard case .rule(let index)? = guardedRules?.match(view) else { return nil }
        let (other, ownRoute): (RuleTable.Rule, TrafficRoute) = (rules.rules[index], traffic[own.route])
        let isSameService: Bool = traffic[other.route].clusters.contains(where: ownRoute.clusters.contains)
        guard isSameService, traffic[other.route].pathRewrite == nil else { return nil }
        // Suppose `own` rewrites `/public` to `/api` (`target`). That exposes `/api` on purpose, so ignore a rule for
        // `/api` or a catch-all rule for `/`. A narrower rule, such as `/api/admin`, still protects its paths. For a
        // regex rewrite, `target` is empty.
        let target: [UInt8] = ownRoute.pathAtService(own.match.path)?.bytes ?? []
        let isExposedOnPurpose: Bool = [target, Array("/".utf8)].contains {
            $0.withUnsafeBytes(other.match.path.matches)
        }
        return isExposedOnPurpose ? nil : index
    }
}
