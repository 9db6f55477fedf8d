import ApusPatterns
import ApusTraffic

/// A routing rule as it applies to one URL scheme, in a form that can be compared with other rules.
struct CheckedRule {
    let rule: RuleTable.Rule
    /// The literal prefix of all paths that the rule matches, in lower case.
    private let start: [UInt8]
    /// The methods that match; nil for all.
    private(set) var methods: Set<String>?
    /// The rule's conditions, except those that `init` has already evaluated, such as the scheme and the method.
    private var conditions: [RequestCondition] = []
    /// The reason why no request can match the rule; nil if the rule can match.
    private(set) var obstacle: String?

    var path: TextMatch { rule.match.path }

    init(_ rule: RuleTable.Rule, scheme: String) {
        self.rule = rule
        start = Array(rule.match.path.literalPrefix.lowercased().utf8)
        methods = rule.match.methods.map { Set($0) }
        for condition in rule.match.conditions {
            let (test, isNegated) = (condition.test, condition.isNegated)
            switch condition.subject {
            case .scheme:
                if test.accepts(scheme) == isNegated { obstacle = "it has no listener on which \(condition)" }
            case .method where test.kind == .exact && !isNegated:
                methods = methods?.intersection([test.literalPrefix]) ?? [test.literalPrefix]
            case .untrustedHeader(let name):
                if !isNegated { obstacle = "the header \(name) counts as absent without 'trustForwarded'" }
            case .header(let name):
                conditions.append(RequestCondition(.header(name.lowercased()), test, isNegated: isNegated))
            default: conditions.append(condition)
            }
        }
        methods = methods?.filter { $0 == $0.uppercased() && $0 != "TRACE" && ($0 == "CONNECT") == rule.match.isTunnel }
        if methods == [] { obstacle = "it allows no method that is routed (methods are in upper case)" }
        let all = conditions + [RequestCondition(.path, rule.match.path)]
        for one in all {
            guard let other = all.first(where: one.contradicts) else { continue }
            obstacle = "'\(one)' contradicts '\(other)'"
        }
    }

    /// Returns false if the two rules certainly match no common request. It is a cheap test before a full comparison.
    func mayOverlap(_ other: CheckedRule) -> Bool {
        rule.match.isTunnel == other.rule.match.isTunnel && zip(start, other.start).allSatisfy { $0 == $1 }
    }

    /// Returns whether this rule matches every request that `other` matches, ignoring the method.
    func includes(_ other: CheckedRule) -> Bool {
        conditions.allSatisfy { own in other.conditions.contains { $0.implies(own) } }
            && path.includes(other.path, start: "/")
    }

    /// Returns whether this rule, if it comes first, takes requests that are meant for `other`. For example, a rule for
    /// the prefix `/api` intrudes on one for `/api/admin`, but not the other way round.
    func intrudes(on other: CheckedRule) -> Bool {
        if let methods, let others = other.methods, methods.isDisjoint(with: others) { return false }
        guard !conditions.contains(where: { other.conditions.contains(where: $0.contradicts) }) else { return false }
        if path.includes(other.path, start: "/") { return !other.path.includes(path, start: "/") }
        guard case .regex(let regex) = path.kind, [.prefix, .segments].contains(other.path.kind) else { return false }
        let base = other.path.literalPrefix + (other.path.literalPrefix.hasSuffix("/") ? "" : "/")
        guard base != "/" else { return false }
        if path.accepts(base + TextMatch.arbitraryText) { return true }
        return !other.path.includes(path, start: "/")
            && regex.pattern.split { !$0.isLetter && !$0.isNumber }.contains { word in
                ["x.\(word)", "\(word)", "\(word)/x"].contains { path.accepts(base + $0) }
            }
    }
}

extension RequestCondition {
    fileprivate func implies(_ other: RequestCondition) -> Bool {
        guard subject == other.subject else { return false }
        switch (isNegated, other.isNegated) {
        case (false, false): return other.test.includes(test, start: subject == .path ? "/" : "")
        case (false, true): return other.test.excludes(test)
        case (true, true): return test.includes(other.test)
        case (true, false): return false
        }
    }

    fileprivate func contradicts(_ other: RequestCondition) -> Bool {
        implies(RequestCondition(other.subject, other.test, isNegated: !other.isNegated))
    }
}
