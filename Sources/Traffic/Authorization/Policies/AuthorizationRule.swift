/// A rule that matches if any source, any operation and all conditions match. An empty list always matches.
package struct AuthorizationRule: Hashable, Sendable {
    private var from: [[RuleCondition]]
    private var to: [[RuleCondition]]
    private var when: [RuleCondition]
    package let needsHTTP: Bool

    package init(from: [[RuleCondition]], to: [[RuleCondition]], when: [RuleCondition]) {
        (self.from, self.to, self.when) = (from, to, when)
        needsHTTP = (from + to + [when]).joined().contains { $0.attribute.needsHTTP }
    }

    /// - Parameter allows: whether this is an ALLOW rule, which never matches plain TCP if it has an HTTP-only field.
    func matches(_ facts: RequestFacts, allows: Bool) -> Bool {
        func all(_ conditions: [RuleCondition]) -> Bool {
            conditions.allSatisfy { $0.holds(for: facts, allows: allows) }
        }
        if allows, needsHTTP, facts.path == nil { return false }
        return (from.isEmpty || from.contains(where: all)) && (to.isEmpty || to.contains(where: all)) && all(when)
    }

    package var needsToken: Bool {
        (from + [when]).joined().contains {
            if case .claim = $0.attribute { true } else { $0.attribute == .requestPrincipal }
        }
    }

    var pathPatterns: [ValuePattern] { to.joined().filter { $0.attribute == .path }.flatMap(\.values) }

    /// Returns whether `paths`, or `notPaths` if `negated`, has a pattern for the path of the request.
    func names(_ facts: RequestFacts, negated: Bool) -> Bool {
        guard let path = facts.path else { return false }
        return to.joined().contains { $0.isNegated == negated && $0.names(path) }
    }

    mutating func localize(to trustDomain: String) {
        for source in from.indices {
            for field in from[source].indices { from[source][field].localize(to: trustDomain) }
        }
        for index in when.indices { when[index].localize(to: trustDomain) }
    }
}
