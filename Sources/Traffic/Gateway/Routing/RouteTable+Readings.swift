import ApusHTTP
import ApusPatterns
import ApusTraffic
import NIOCore

extension RouteTable {
    /// Applies access rules to the other ways in which a service might interpret the request. For example, a service
    /// may treat `/a//b` as `/a/b`, or honor `X-HTTP-Method-Override`. Each such "reading" must be allowed too.
    ///
    /// - Parameter further: less likely readings of the path. Each is ignored if no route matches it.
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
        func addChecks(_ other: Int) {
            let route = rules.rules[other].route
            if route != own.route, !others.contains(route), !guards[own.route].covers(guards[route]) {
                others.append(route)
            }
        }
        func checkStrictly(_ view: RequestView, needsRoute: Bool = true) {
            if case .rule(let other) = rules.match(view) { addChecks(other) } else if needsRoute { isUnrouted = true }
        }
        // A service may treat `/ADMIN` as `/admin`. So find the route that matches when case is ignored, and add its
        // access checks. But skip it if it ranks below the route that the request matched. This keeps the checks of a
        // catch-all route from applying to every other route.
        func checkLeniently(_ view: RequestView) {
            if case .rule(let other)? = guardedRules?.match(view), other < index { addChecks(other) }
            guard guardedRules != nil, view.path.contains(where: { ASCII.lowercase($0) != $0 }) else { return }
            let folded = view.withPath(view.path.map(ASCII.lowercase), rules.match)
            if case .rule(let other) = folded, other < index { addChecks(other) }
        }
        func paths(_ view: RequestView) {
            checkLeniently(view)
            guard let readings else { return }
            for path in readings.strict {
                view.withPath(path) { checkStrictly($0, needsRoute: routed?.isEquivalent(to: path) != true) }
            }
            for path in further { view.withPath(path) { checkStrictly($0, needsRoute: false) } }
            for path in readings.strict + readings.lenient + further { view.withPath(path, checkLeniently) }
        }
        paths(view)
        for other in rulesReached(byRewriting: head, view, of: own) { addChecks(other) }
        if head.method == .head || head.method == .other {
            let method = head.method == .head ? "GET" : head.text(head.methodSpan).uppercased()
            view.withMethod(method) { other in
                checkLeniently(other)
                for path in readings.map({ $0.strict + $0.lenient }) ?? [] { other.withPath(path, checkLeniently) }
                for path in further { other.withPath(path, checkLeniently) }
            }
        }
        for method in overrides {
            view.withMethod(method) {
                checkStrictly($0)
                paths($0)
            }
        }
        // Some services read `/a;v=1` as `/a`. If the gateway has no route for `/a`, the request is normally rejected,
        // as it could reach a private path. But allow it if the matched rule explicitly contains a `;`.
        if isUnrouted, own.match.path.bytes.contains(UInt8(ascii: ";")), overrides.isEmpty { isUnrouted = false }
        guard !isUnrouted, !others.contains(where: { guards[$0].rejectsAll }) else {
            return .reply(.forbiddenReading, route: own.route)
        }
        return others.isEmpty ? resolution : .ambiguous(rule: index, routes: others)
    }

    /// Returns the protected rules that the request would reach after its own rule, `own`, has rewritten the path. For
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
        let rewriteTarget = traffic[own.route].pathAtService(own.match.path)?.bytes ?? []
        return paths.compactMap { path in
            guard case .rule(let index) = view.withPath(path, guardedRules.match) else { return nil }
            let (other, route) = (rules.rules[index].match.path, traffic[rules.rules[index].route])
            // Suppose that `/public/*` is rewritten to `/api/*`. The checks of a route for `/api/admin` must then apply
            // to `/public/admin`. But ignore a route that covers all of `/api`, because its checks would make all of
            // `/public` private.
            let isGeneral =
                rewriteTarget.withUnsafeBytes(other.matches) || Array("/".utf8).withUnsafeBytes(other.matches)
            let isSameService = route.clusters.contains(where: traffic[own.route].clusters.contains)
            // A protected route matters only if it forwards this path, unchanged, to the same service.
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
