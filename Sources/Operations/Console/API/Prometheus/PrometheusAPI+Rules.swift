import ApusAlerting
import ApusJSON
import ApusObservability
import ApusPromQL

extension PrometheusAPI {
    func activeAlerts() throws -> PrometheusReply {
        try PrometheusReply(["alerts": .array((alerts?.alerts ?? []).map(Self.json))])
    }

    func rules(_ fields: QueryFields) throws -> PrometheusReply {
        let isAlerting: Bool? = try fields.value("type", as: "alert or record") {
            ["alert": true, "record": false][$0.lowercased()]
        }
        let omitsAlerts: Bool = try fields.value("exclude_alerts", as: "true or false") { Bool($0) } ?? false
        let selectors: [[LabelMatcher]] = try selectors(fields)
        func allows(_ field: String, _ value: String) -> Bool {
            fields[field] == nil || fields.all(field).contains(value)
        }
        var groups: [JSONValue] = []
        for group in alerts?.groups ?? [] where allows("rule_group[]", group.name) && allows("file[]", group.file) {
            let rules: [RuleGroupStatus.Rule] = group.rules.filter { rule in
                guard rule.isAlerting == isAlerting ?? rule.isAlerting, allows("rule_name[]", rule.name) else {
                    return false
                }
                return selectors.isEmpty || selectors.contains { $0.matches(Labels(rule.labels)) }
            }
            guard !rules.isEmpty else { continue }
            var members: [String: JSONValue] = ["name": .string(group.name), "file": .string(group.file)]
            members["interval"] = JSONValue(secondsOf: group.intervalMilliseconds)
            members["limit"] = .integer(Int64(group.limit))
            members["lastEvaluation"] = rules[0].evaluatedAt.map(Self.json)
            members["rules"] = .array(rules.map { Self.json($0, omitsAlerts: omitsAlerts) })
            groups.append(.object(members))
        }
        return try PrometheusReply(["groups": .array(groups)])
    }

    private static func json(_ rule: RuleGroupStatus.Rule, omitsAlerts: Bool) -> JSONValue {
        var members: [String: JSONValue] = ["name": .string(rule.name), "query": .string(rule.expression)]
        members["type"] = .string(rule.isAlerting ? "alerting" : "recording")
        members["labels"] = JSONValue(labels: rule.labels)
        members["health"] = .string(rule.evaluatedAt == nil ? "unknown" : rule.error == nil ? "ok" : "err")
        members["lastError"] = rule.error.map { .string($0) }
        members["lastEvaluation"] = rule.evaluatedAt.map(json)
        guard rule.isAlerting else { return .object(members) }
        let isFiring: Bool = rule.alerts.contains { $0.state == .firing }
        members["state"] = .string(isFiring ? "firing" : rule.alerts.isEmpty ? "inactive" : "pending")
        members["duration"] = JSONValue(secondsOf: rule.holdMilliseconds)
        members["keepFiringFor"] = JSONValue(secondsOf: rule.keepFiringMilliseconds)
        members["annotations"] = JSONValue(labels: rule.annotations)
        members["alerts"] = .array(omitsAlerts ? [] : rule.alerts.map(json))
        return .object(members)
    }

    private static func json(_ alert: Alert) -> JSONValue {
        var members: [String: JSONValue] = ["state": .string(alert.state.rawValue), "value": .string(alert.value)]
        members["labels"] = JSONValue(labels: alert.labels.dictionary)
        members["annotations"] = JSONValue(labels: alert.annotations)
        members["activeAt"] = json(alert.activeAt)
        return .object(members)
    }

    private static func json(_ unixMilliseconds: Int64) -> JSONValue {
        .string(Timestamp.text(unixMilliseconds: unixMilliseconds))
    }
}
