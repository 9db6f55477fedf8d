import ApusHTTP
import ApusPatterns
import ApusTraffic
import NIOCore

extension RouteTable {
    /// Checks the other ways ("readings") in which a service may interpret a request's path and method. No reading may
    /// reach a hidden path or bypass a route's access rules.
    ///
    /// - Parameter further: more readings of the path, which must pass the access rules but need not match a route.
    func checked(
        _ resolution: Resolution, _ head: RequestHead, _ view: RequestView, _ readings: PathReadings?,
        routed: RoutingPath? = nil, further: [[UInt8]] = []
    ) -> Resolution {
        guard case .rule(let index) = resolution, head.method != .connect else { return resolution }
        let overrides = head.methodOverrides
        guard readings != nil || guardedRules != nil || !overrides.isEmpty else { return resolution }
        if let readings, hidden.contains(readings) || hidden.contains(anyOf: further) {
            return .reply(.notFound, route: nil)
        }
        let own = rules.rules[index]
        var (others, isUnrouted) = ([Int](), false)
        func note(_ other: Int) {
            let route = rules.rules[other].route
            if route != own.route, !others.contains(route), !guards[own.route].covers(guards[route]) {
                others.append(route)
            }
        }
        func strictly(_ view: RequestView, needsRoute: Bool = true) {
            if case .rule(let other) = rules.match(view) { note(other) } else if needsRoute { isUnrouted = true }
        }
        // If another spelling of the path (say, `/docs` for `/docs/`) matches a protected route, the request must pass
        // that route's access rules too. Routes of lower priority than the matched one are ignored, so that a protected
        // catch-all route does not block a public `/docs/`.
        func leniently(_ view: RequestView) {
            if case .rule(let other)? = guardedRules?.match(view), other < index { note(other) }
            guard guardedRules != nil, view.path.contains(where: { ASCII.lowercase($0) != $0 }) else { return }
            let folded = view.withPath(view.path.map(ASCII.lowercase), rules.match)
            if case .rule(let other) = folded, other < index { note(other) }
        }
        func paths(_ view: RequestView) {
            leniently(view)
            guard let readings else { return }
            for path in readings.strict {
                view.withPath(path) { strictly($0, needsRoute: routed?.isEquivalent(to: path) != true) }
            }
            for path in further { view.withPath(path) { strictly($0, needsRoute: false) } }
            for path in readings.strict + readings.lenient + further { view.withPath(path, leniently) }
        }
        paths(view)
        for other in rulesReached(byRewriting: head, view, of: own) { note(other) }
        if head.method == .head || head.method == .other {
            let method = head.method == .head ? "GET" : head.text(head.methodSpan).uppercased()
            view.withMethod(method) { other in
                leniently(other)
                for path in readings.map({ $0.strict + $0.lenient }) ?? [] { other.withPath(path, leniently) }
                for path in further { other.withPath(path, leniently) }
            }
        }
        for method in overrides {
            view.withMethod(method) {
                strictly($0)
                paths($0)
            }
        }
        // Some servers strip parameters from a path, turning `/a;v=1` into `/a`. A request is normally rejected if that
        // form has no route (`isUnrouted`). Allow it if its rule explicitly contains a `;`. But do not allow it if a
        // header overrides its method, because that method may be the reason why there is no route.
        if isUnrouted, own.match.path.bytes.contains(UInt8(ascii: ";")), overrides.isEmpty { isUnrouted = false }
        guard !isUnrouted, !others.contains(where: { guards[$0].rejectsAll }) else {
            return .reply(.forbiddenReading, route: own.route)
        }
        return others.isEmpty ? resolution : .ambiguous(rule: index, routes: others)
    }

    /// Returns the protected rules whose access checks a client could bypass through the path rewrite of `own`. For
    /// example, `own` may rewrite `/public/admin` to `/admin`, which another rule protects.
    private func rulesReached(byRewriting head: RequestHead, _ view: RequestView, of own: RuleTable.Rule) -> [Int] {
        guard let guardedRules, case let rewrites = traffic[own.route].pathRewrites, !rewrites.isEmpty else {
            return []
        }
        let paths = rewrites.flatMap { rewrite -> [[UInt8]] in
            guard let new = rewrite.apply(toSent: head.text(head.path), matchedBy: own.match.path) else { return [] }
            let raw = Array(new.utf8.prefix { $0 != UInt8(ascii: "?") })
            guard let readings = raw.withUnsafeBytes(PathReadings.init) else { return [raw] }
            let further: [[UInt8]]? = raw.withUnsafeBytes { try? RoutingPath.allReadings(of: $0) }
            return readings.strict + readings.lenient + (further ?? [])
        }
        let named = traffic[own.route].pathAtService(own.match.path)?.bytes ?? []
        return paths.compactMap { path in
            guard case .rule(let index) = view.withPath(path, guardedRules.match) else { return nil }
            let (other, route) = (rules.rules[index].match.path, traffic[rules.rules[index].route])
            // Suppose the request's route rewrites `/public/*` to `/api/*`. A client could use it to evade the access
            // checks of a rule for `/api/admin`. Ignore general rules such as `/api/*` or `/*`, though. They match
            // every rewritten request, so applying them would restrict the whole `/public/*` route.
            let isGeneral = named.withUnsafeBytes(other.matches) || Array("/".utf8).withUnsafeBytes(other.matches)
            let isSameService = route.clusters.contains(where: traffic[own.route].clusters.contains)
            // This rule protects the same resource only if it forwards to the same service, and has no rewrite itself.
            return !isGeneral && route.pathRewrite == nil && isSameService ? index : nil
        }
    }
}

extension RequestHead {
    /// The known HTTP methods that headers such as `X-HTTP-Method-Override` ask for.
    fileprivate var methodOverrides: [String] {
        bytes.withUnsafeReadableBytes { bytes in
            var found: [String] = []
            for field in fields where field.name.count >= 13 && bytes[field.name][0] | 0x20 == UInt8(ascii: "x") {
                let name = bytes[field.name].lazy.map(ForgedIdentityFilter.fold)
                guard PathReadings.methodOverrides.contains(where: { $0.utf8.elementsEqual(name) }) else { continue }
                let value = bytes[field.value].text.uppercased()
                found += RequestFault.methods.filter { value.contains($0) && !found.contains($0) }
            }
            return found
        }
    }
}

extension RequestView {
    fileprivate func withMethod(_ method: String, _ body: (RequestView) -> Void) {
        Array(method.utf8).withUnsafeBytes {
            var view = self
            view.method = $0
            body(view)
        }
    }
}
