import ApusHTTP
import ApusPatterns
import ApusTraffic
import NIOCore

extension RouteTable {
    /// Applies the access rules to every way in which a service might interpret the request. For example, a service may
    /// treat `/a//b` as `/a/b`, or honor `X-HTTP-Method-Override`. Each interpretation must be allowed.
    ///
    /// - Parameters:
    ///   - readings: the paths to which servers commonly normalize the request's path.
    ///   - further: the results of unusual normalizations, such as decoding the path without resolving `..`.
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
        // A service may interpret the request differently, such as `/a//b` as `/a/b`. `view` is one such
        // interpretation. Add the access checks of the rule that matches `view`. If no rule matches and `needsRoute` is
        // true, mark the request for rejection.
        func checkStrictly(_ view: RequestView, needsRoute: Bool = true) {
            if case .rule(let other) = rules.match(view) { addChecks(other) } else if needsRoute { isUnrouted = true }
        }
        // A service may treat `/ADMIN` as `/admin`. Match the path ignoring case, then in lower case, and add the
        // access checks of each matching rule. Skip rules listed after the request's own rule (`index`), because they
        // are only fallbacks, such as a catch-all.
        func checkLeniently(_ view: RequestView) {
            if case .rule(let other)? = guardedRules?.match(view), other < index { addChecks(other) }
            guard guardedRules != nil, view.path.contains(where: { ASCII.lowercase($0) != $0 }) else { return }
            let folded = view.withPath(view.path.map(ASCII.lowercase), rules.match)
            if case .rule(let other) = folded, other < index { addChecks(other) }
        }
        let otherPaths: [[UInt8]] = (readings.map { $0.strict + $0.lenient } ?? []) + further
        let rewritten: [[UInt8]] = rewrittenPaths(of: head, by: own)
        // A service may treat `/a;v=1/b` as `/a/b`, so `/a/b` normally needs a route too. If the matched rule is itself
        // for `/a;v=1`, paths under `/a` need none, unless a header overrides the HTTP method.
        func isUnderOwnRule(_ path: [UInt8]) -> Bool {
            guard own.match.path.bytes.contains(UInt8(ascii: ";")), overrides.isEmpty else { return false }
            func segments(_ path: [UInt8]) -> [ArraySlice<UInt8>] {
                RoutingPath.withoutParameters(path).split(separator: ASCII.slash)
            }
            return segments(path).starts(with: segments(Array(view.path)).prefix(segments(own.match.path.bytes).count))
        }
        func checkAllPaths(_ view: RequestView, strictly: Bool) {
            checkLeniently(view)
            if strictly, let readings {
                for path in readings.strict {
                    let needsRoute: Bool = routed?.isEquivalent(to: path) != true && !isUnderOwnRule(path)
                    view.withPath(path) { checkStrictly($0, needsRoute: needsRoute) }
                }
                for path in further { view.withPath(path) { checkStrictly($0, needsRoute: false) } }
            }
            for path in otherPaths { view.withPath(path, checkLeniently) }
            for path in rewritten {
                if let other = view.withPath(path, { rule(protecting: $0, rewrittenBy: own) }) { addChecks(other) }
            }
        }
        checkAllPaths(view, strictly: true)
        // A service may treat HEAD as GET, or ignore the case of a method (`delete` as DELETE). So also apply the
        // access checks for GET, or for the method in upper case.
        if head.method == .head || head.method == .other {
            let method = head.method == .head ? "GET" : head.text(head.methodSpan).uppercased()
            view.withMethod(method) { checkAllPaths($0, strictly: false) }
        }
        for method in overrides {
            view.withMethod(method) {
                checkStrictly($0)
                checkAllPaths($0, strictly: true)
            }
        }
        guard !isUnrouted, !others.contains(where: { guards[$0].rejectsAll }) else {
            return .reply(.forbiddenReading, route: own.route)
        }
        return others.isEmpty ? resolution : .ambiguous(rule: index, routes: others)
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
