import ApusTraffic

/// Finds routing rules that no request reaches, and rules whose access checks can be bypassed through an earlier rule.
struct ShadowCheck {
    /// Limits the time spent on comparing rules. Once `work` reaches it, the remaining rules count as reachable.
    static let maxWork: Int = 20_000_000
    /// The cost of comparing two rules in detail, counted toward `maxWork`. A quick check for overlap costs 1.
    private static let comparisonWork: Int = 100

    private let policy: GatewayPolicy
    private var work: Int = 0
    private var rules: [RuleTable.Rule] = []
    private var reachable: Set<RuleTable.Rule> = []
    private var unreachable: [RuleTable.Rule: String] = [:]
    private var bypassed: [RuleTable.Rule: String] = [:]

    init(_ policy: GatewayPolicy) { self.policy = policy }

    /// The warnings about unreachable rules, and about access checks that clients can bypass through an earlier rule.
    var findings: [(route: Int, message: String)] {
        rules.compactMap { rule in
            (reachable.contains(rule) ? bypassed[rule] : unreachable[rule]).map { (rule.route, $0) }
        }
    }

    mutating func add(_ table: RouteTable, scheme: String) {
        let wildcards = table.rules.hosts.filter(\.pattern.isWildcard)
        for host in table.rules.hosts {
            let broader = wildcards.filter { $0.pattern != host.pattern && $0.pattern.includes(host.pattern) }
            let inherited = Set(broader.flatMap { table.rules.rules[$0.rules] })
            var earlier: [CheckedRule] = []
            for rule in table.rules.rules[host.rules] {
                let checked = CheckedRule(rule, scheme: scheme)
                if !reachable.contains(rule), unreachable[rule] == nil { rules.append(rule) }
                let isHidden = !rule.match.isTunnel && table.hidden.prefixes.contains { $0.includes(checked.path) }
                if let why = isHidden ? "'hide' covers its path" : checked.obstacle {
                    unreachable[rule] = unreachable[rule] ?? "never matches: \(why)"
                    continue
                }
                compare(checked, with: earlier, guards: table.guards, isInherited: inherited.contains(rule))
                earlier.append(checked)
            }
        }
    }

    private mutating func compare(
        _ checked: CheckedRule, with earlier: [CheckedRule], guards: [RouteGuard], isInherited: Bool
    ) {
        let rule = checked.rule
        let isGuarded = !RouteGuard().covers(guards[rule.route])
        guard work < Self.maxWork, isGuarded || !reachable.contains(rule) else {
            reachable.insert(rule)
            return
        }
        let rivals = earlier.filter { $0.rule.route != rule.route && $0.mayOverlap(checked) }
        work += earlier.count + Self.comparisonWork * rivals.count
        var methodsLeft = checked.methods
        var shadow: CheckedRule?
        for rival in rivals where rival.includes(checked) {
            methodsLeft = rival.methods.map { methodsLeft?.subtracting($0) } ?? []
            guard methodsLeft == [] else { continue }
            shadow = rival
            break
        }
        func isWeaker(_ rival: CheckedRule) -> Bool { !guards[rival.rule.route].covers(guards[rule.route]) }
        if let shadow {
            let lost = isWeaker(shadow) ? ", so its access rules never apply" : ""
            unreachable[rule] = "never matches where \(rule.match): \(title(shadow)) takes these requests first\(lost)"
        } else {
            reachable.insert(rule)
        }
        guard isGuarded, bypassed[rule] == nil else { return }
        let own = policy.routes[rule.route].traffic
        let intruder = rivals.first { rival in
            let other = policy.routes[rival.rule.route].traffic
            let sharesPaths =
                other.pathRewrite == own.pathRewrite && other.clusters.contains(where: own.clusters.contains)
            return other.answer == nil && isWeaker(rival) && (sharesPaths || guards[rule.route].rejectsAll)
                && (rival.rule == shadow?.rule && !isInherited || rival.intrudes(on: checked))
        }
        bypassed[rule] = intruder.map { "\(title($0)) takes some of its requests first, without its access rules" }
    }

    private func title(_ checked: CheckedRule) -> String { "route \(policy.routes[checked.rule.route].traffic.label)" }
}
