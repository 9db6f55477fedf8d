/// Evaluates the `AuthorizationPolicy`s of one workload in Istio's order: a matching DENY rejects, and otherwise a
/// request passes if an ALLOW matches or none exists. The caller asks the providers of `customMatches` first.
package struct Authorizer: Sendable {
    package struct Rule: Sendable {
        package let policy: String
        package let index: Int
        fileprivate let rule: AuthorizationRule

        package var name: String { "\(policy) rules[\(index)]" }
    }

    /// The result of an evaluation. It refers to a rule by its index in `rules`.
    package struct Outcome: Hashable, Sendable {
        package var isAllowed: Bool
        /// The first DENY that matched, or else the first ALLOW.
        package var rule: Int?

        package init(isAllowed: Bool, rule: Int?) { (self.isAllowed, self.rule) = (isAllowed, rule) }
    }

    package struct Decision: Sendable {
        package let enforced: Outcome
        /// The outcome if the dry-run policies were enforced too; nil if there are none.
        package let dryRun: Outcome?
        /// The first AUDIT rule that matched.
        package let audit: Int?
    }

    package struct CustomMatch: Sendable {
        package let provider: String
        /// The name of the first matching rule that requires the provider.
        package let rule: String
        /// The position of that rule in `rules`.
        package let position: Int
    }

    private struct Layers {
        var deny: [Int] = []
        var allow: [Int] = []
        /// The titles of the ALLOW policies. `allow` is not enough: a policy without rules rejects everything.
        var allowPolicies: [String] = []
    }

    package private(set) var rules: [Rule] = []
    private var enforced = Layers()
    private var dryRun = Layers()
    private var audit: [Int] = []
    private var custom: [(provider: String, position: Int)] = []
    /// The providers of the `CUSTOM` policies, in the order in which they are asked.
    package private(set) var providerNames: [String] = []

    /// - Parameter trustDomain: the workload's trust domain, which replaces `cluster.local` in the rules.
    package init(_ policies: [MeshPolicy], for workload: MeshWorkload, trustDomain: String) {
        for policy in policies.filter({ $0.selects(workload) }).sorted(by: { $0.title < $1.title }) {
            guard case .authorization(let action, let policyRules, let isDryRun) = policy.spec else { continue }
            let positions = rules.count..<rules.count + policyRules.count
            for (index, var rule) in policyRules.enumerated() {
                rule.localize(to: trustDomain)
                rules.append(Rule(policy: policy.title, index: index, rule: rule))
            }
            if let provider = policy.provider {
                custom += positions.map { (provider, $0) }
                if !providerNames.contains(provider) { providerNames.append(provider) }
                continue
            }
            let layers: WritableKeyPath<Self, Layers> = isDryRun ? \.dryRun : \.enforced
            switch action {
            case .audit: audit += positions
            case .deny: self[keyPath: layers].deny += positions
            case .allow:
                self[keyPath: layers].allow += positions
                self[keyPath: layers].allowPolicies.append(policy.title)
            }
        }
    }

    package var allowPolicies: [String] { enforced.allowPolicies }
    package var dryRunAllowPolicies: [String] { dryRun.allowPolicies }

    /// Returns one match for each provider that must allow the request.
    package func customMatches(_ facts: RequestFacts) -> [CustomMatch] {
        providerNames.compactMap { provider in
            custom.first { $0.provider == provider && rules[$0.position].rule.matches(facts, allows: false) }
                .map { CustomMatch(provider: provider, rule: rules[$0.position].name, position: $0.position) }
        }
    }

    /// Returns a `CUSTOM` rule that matches a path of an RPC method, but whose provider was not asked about `sent`.
    package func bypassedCustomRule(paths: [(facts: RequestFacts, isREST: Bool)], sent: RequestFacts) -> Int? {
        let asked = customMatches(sent).map(\.provider)
        return custom.first { provider, position in
            let rule = rules[position].rule
            return !asked.contains(provider)
                && paths.contains {
                    rule.matches($0.facts, allows: false) && ($0.isREST || rule.names($0.facts, negated: false))
                }
        }?.position
    }

    /// Decides an RPC call by all the paths that lead to its method, after the path that was sent has been allowed.
    ///
    /// A policy need not list every path of a method, so a missing ALLOW counts only if a rule names the path.
    package func decide(paths: [(facts: RequestFacts, isREST: Bool)]) -> Outcome {
        for (facts, isREST) in paths {
            let deny = enforced.deny.first {
                rules[$0].rule.matches(facts, allows: false) && (isREST || rules[$0].rule.names(facts, negated: false))
            }
            if let deny { return Outcome(isAllowed: false, rule: deny) }
        }
        let (allowing, all) = (enforced.allow.map { rules[$0].rule }, paths.map(\.facts))
        let isGranted = all.contains { facts in
            allowing.contains { $0.names(facts, negated: false) && $0.matches(facts, allows: true) }
        }
        let isReserved = all.contains { facts in
            allowing.contains { $0.names(facts, negated: false) || $0.names(facts, negated: true) }
                && !allowing.contains { $0.matches(facts, allows: true) }
        }
        return Outcome(isAllowed: isGranted || !isReserved, rule: nil)
    }

    /// The distinct path patterns of the enforced rules.
    package var pathPatterns: [ValuePattern] {
        var seen: Set<ValuePattern> = [.present]
        return (enforced.deny + enforced.allow + custom.map(\.position)).flatMap { rules[$0].rule.pathPatterns }.filter
        {
            seen.insert($0).inserted
        }
    }

    package func decide(_ facts: RequestFacts) -> Decision {
        func first(_ positions: [Int], allows: Bool) -> Int? {
            positions.first { rules[$0].rule.matches(facts, allows: allows) }
        }
        func outcome(deny: Int?, allow: Int?, needsAllow: Bool) -> Outcome {
            Outcome(isAllowed: deny == nil && (allow != nil || !needsAllow), rule: deny ?? allow)
        }
        let deny = first(enforced.deny, allows: false)
        let allow = deny == nil ? first(enforced.allow, allows: true) : nil
        let needsAllow = !enforced.allowPolicies.isEmpty
        var shadow: Outcome?
        if !dryRun.deny.isEmpty || !dryRun.allowPolicies.isEmpty {
            shadow = outcome(
                deny: deny ?? first(dryRun.deny, allows: false), allow: first(dryRun.allow, allows: true) ?? allow,
                needsAllow: needsAllow || !dryRun.allowPolicies.isEmpty)
        }
        return Decision(
            enforced: outcome(deny: deny, allow: allow, needsAllow: needsAllow), dryRun: shadow,
            audit: first(audit, allows: false))
    }
}
