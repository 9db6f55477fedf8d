import ApusPrimitives

/// A group of rules with their definitions and their alerts, for Prometheus's rules API.
package struct RuleGroupStatus: Sendable {
    package struct Rule: Sendable {
        package let name: String
        package let isAlerting: Bool
        package let expression: String
        package let holdMilliseconds: Int64
        package let keepFiringMilliseconds: Int64
        /// The labels as they are written in the file, with their templates unexpanded.
        package let labels: [String: String]
        package let annotations: [String: String]
        /// Unix milliseconds; nil before the first evaluation.
        package let evaluatedAt: Int64?
        package let error: String?
        package let alerts: [Alert]
    }

    package let name: String
    package let file: String
    package let intervalMilliseconds: Int64
    package let limit: Int
    package let rules: [Rule]
}

extension AlertService {
    /// The groups in the order of their files.
    package var groups: [RuleGroupStatus] {
        state.withLock { $0.groups }.map { machine in
            // An origin ends with the number of a line.
            let origin: [Substring] = machine.group.rules.first?.origin.split(separator: ":") ?? []
            return RuleGroupStatus(
                name: machine.group.name, file: origin.prefix(max(1, origin.count - 1)).joined(separator: ":"),
                intervalMilliseconds: machine.group.interval ?? settings.intervalMilliseconds,
                limit: machine.group.limit, rules: machine.rules.map(RuleGroupStatus.Rule.init))
        }
    }
}

extension RuleGroupStatus.Rule {
    fileprivate init(_ machine: RuleMachine) {
        func texts(_ fields: [RuleGroup.Field]) -> [String: String] {
            Dictionary(fields.map { ($0.name, $0.text) }) { first, _ in first }
        }
        let rule: RuleGroup.Rule = machine.rule
        self.init(
            name: rule.name, isAlerting: rule.isAlerting, expression: rule.expression, holdMilliseconds: rule.hold,
            keepFiringMilliseconds: rule.keepFiring, labels: texts(rule.labels), annotations: texts(rule.annotations),
            evaluatedAt: machine.evaluatedAt, error: machine.error, alerts: machine.alerts)
    }
}
