package struct RuleTable: Hashable, Sendable {
    package struct Rule: Hashable, Sendable {
        package var match: RequestMatch
        /// An index into the policy's routes.
        package var route: Int

        package init(_ match: RequestMatch, route: Int) {
            self.match = match
            self.route = route
        }
    }

    package struct Host: Hashable, Sendable {
        package let pattern: HostPattern
        /// Indices into the table's `rules`.
        package let rules: Range<Int>
    }

    package enum Outcome: Hashable, Sendable {
        case rule(Int)
        /// No rule matches, and `rule` is the first that fails only because of its `methods`.
        case wrongMethod(rule: Int)
        case none
    }

    package private(set) var hosts: [Host] = []
    package private(set) var rules: [Rule] = []

    /// - Parameter rulesByHost: each list in order of precedence.
    package init(_ rulesByHost: [HostPattern: [Rule]]) {
        for (pattern, list) in rulesByHost.sorted(by: { $0.key < $1.key }) {
            hosts.append(Host(pattern: pattern, rules: rules.count..<rules.count + list.count))
            rules += list
        }
    }

    /// Returns a copy in which each header condition tests the subject that `subject` returns for the header's name.
    package func replacingHeaders(by subject: (String) -> RequestCondition.Subject) -> Self {
        var table = self
        for index in rules.indices {
            table.rules[index].match.conditions = rules[index].match.conditions.map {
                guard case .header(let name) = $0.subject else { return $0 }
                return RequestCondition(subject(name), $0.test, isNegated: $0.isNegated)
            }
        }
        return table
    }

    package var ignoringPathCase: Self {
        var table = self
        for index in rules.indices { table.rules[index].match.path.ignoresCase = true }
        return table
    }

    /// Returns the most specific host that matches. Routing never falls back to a less specific one.
    package func host(of request: RequestView) -> Host? {
        let name = request.host
        return hosts.first { $0.pattern.matches(name) }
    }

    /// Returns whether the request's host has a rule that is not limited to other ports.
    package func hasRule(forPortOf request: RequestView) -> Bool {
        rules[host(of: request)?.rules ?? 0..<0].contains { rule in
            rule.match.conditions.allSatisfy { $0.subject != .port || $0.holds(for: request) }
        }
    }

    package func match(_ request: RequestView) -> Outcome {
        var outcome = Outcome.none
        for index in host(of: request)?.rules ?? 0..<0 where rules[index].match.covers(request) {
            if rules[index].match.allows(request.method) { return .rule(index) }
            if outcome == .none { outcome = .wrongMethod(rule: index) }
        }
        return outcome
    }

    /// Returns the methods for the `Allow` header. A rule without `methods` contributes `all`.
    package func methods(for request: RequestView, all: [String]) -> [String] {
        let covering = rules[host(of: request)?.rules ?? 0..<0].filter { $0.match.covers(request) }
        return Set(covering.flatMap { $0.match.methods ?? all }).sorted()
    }
}

extension [RuleTable.Rule] {
    /// The rules in the Gateway API's order: exact paths, regular expressions, longer prefixes; then a method
    /// condition, more headers, more query parameters. Ties keep their order.
    package var mostSpecificFirst: Self { sorted { $0.match.specificity > $1.match.specificity } }

    /// The rules sorted by their paths alone. Ties keep their order.
    package var mostSpecificPathFirst: Self {
        sorted { RequestMatch(path: $0.match.path).specificity > RequestMatch(path: $1.match.path).specificity }
    }
}

extension RequestMatch {
    fileprivate var specificity: (Int, Int, Int, Int, Int) {
        var (methods, headers, parameters) = (self.methods == nil ? 0 : 1, 0, 0)
        for condition in conditions {
            switch condition.subject {
            case .method: methods += 1
            case .queryParameter: parameters += 1
            default: headers += 1
            }
        }
        let kind =
            switch path.kind {
            case .exact: 2
            case .regex: 1
            case .prefix, .segments: 0
            }
        return (kind, path.bytes.count, methods, headers, parameters)
    }
}
