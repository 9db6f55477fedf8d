import ApusHTTP
import ApusPatterns
import ApusTraffic

/// Keeps a rewrite from bypassing access checks. If one route rewrites `/public/*` to `/api/*`, then a request for
/// `/public/admin` must also pass the checks of the route for `/api/admin`.
extension RouteTable {
    /// Returns the request's path after the rule `own` has rewritten it, in every form to which a service might
    /// normalize it. The result is empty if there is no rewrite, or if no route restricts access.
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

    /// Returns the index of the rule whose access checks also apply to the rewritten request `view`, or nil if none.
    ///
    /// If a request was rewritten to `/api/admin`, the result is the rule for direct requests to `/api/admin`. That
    /// rule is ignored if it leads to another service, or if it has a path rewrite of its own.
    func rule(protecting view: RequestView, rewrittenBy own: RuleTable.Rule) -> Int? {
        guard case .rule(let index)? = guardedRules?.match(view) else { return nil }
        let (other, ownRoute): (RuleTable.Rule, TrafficRoute) = (rules.rules[index], traffic[own.route])
        let isSameService: Bool = traffic[other.route].clusters.contains(where: ownRoute.clusters.contains)
        guard isSameService, traffic[other.route].pathRewrite == nil else { return nil }
        // Suppose that `ownRoute` rewrites `/public` to `/api`. That exposes `/api`, the `target`, on purpose. So
        // ignore `other` if it is a rule for `/api` or `/`, but not if it is a narrower rule, such as `/api/admin`. If
        // the rewrite uses a regex, `target` is empty.
        let target: [UInt8] = ownRoute.pathAtService(own.match.path)?.bytes ?? []
        let isExposedOnPurpose: Bool = [target, Array("/".utf8)].contains {
            $0.withUnsafeBytes(other.match.path.matches)
        }
        return isExposedOnPurpose ? nil : index
    }
}
