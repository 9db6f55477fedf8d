import ApusHTTP
import ApusPatterns
import ApusTraffic

/// Keeps a rewrite from bypassing access checks. If one route rewrites `/public/*` to `/api/*`, then a request for
/// `/public/admin` must also pass the checks of the route for `/api/admin`.
extension RouteTable {
    /// Returns the ways in which a service might read the request's path after `own` has rewritten it. The result is
    /// empty if there is no rewrite, or if no route restricts access.
    func rewrittenPaths(of head: RequestHead, by own: RuleTable.Rule) -> [[UInt8]] {
        guard guardedRules != nil else { return [] }
        let paths: [[UInt8]] = traffic[own.route].pathRewrites.flatMap { rewrite -> [[UInt8]] in
            guard let new = rewrite.apply(toSent: head.text(head.path), matchedBy: own.match.path) else { return [] }
            let raw = Array(new.utf8.prefix { $0 != UInt8(ascii: "?") })
            guard let readings = raw.withUnsafeBytes(PathReadings.init) else { return [raw] }
            let further: [[UInt8]]? = raw.withUnsafeBytes { try? RoutingPath.allReadings(of: $0) }
            return readings.strict + readings.lenient + (further ?? [])
        }
        return paths + paths.map { $0.map(ASCII.lowercase) }.filter { !paths.contains($0) }
    }

    /// Returns the index of the rule that a client would have to pass to send the rewritten request, `view`, directly.
    func rule(protecting view: RequestView, rewrittenBy own: RuleTable.Rule) -> Int? {
        guard case .rule(let index)? = guardedRules?.match(view) else { return nil }
        let (other, ownRoute): (RuleTable.Rule, TrafficRoute) = (rules.rules[index], traffic[own.route])
        let isSameService: Bool = traffic[other.route].clusters.contains(where: ownRoute.clusters.contains)
        guard isSameService, traffic[other.route].pathRewrite == nil else { return nil }
        // An operator who writes a rewrite to `/api` has chosen to expose `/api` there. So only rules for deeper paths
        // apply, not a rule for `/api` itself or for one of its parents.
        let target: [UInt8] = ownRoute.pathAtService(own.match.path)?.bytes ?? []
        let isExposedOnPurpose: Bool = [target, Array("/".utf8)].contains {
            $0.withUnsafeBytes(other.match.path.matches)
        }
        return isExposedOnPurpose ? nil : index
    }
}
