import ApusPromQL

/// The alerts of one rule and the series that it writes, from one evaluation to the next, as in Prometheus.
struct RuleMachine: Sendable {
    let rule: RuleGroup.Rule
    /// The pending and firing alerts, sorted by labels.
    var alerts: [Alert] = []
    private(set) var evaluatedAt: Int64?
    private(set) var error: String?
    private var written: Set<Labels> = []

    init(_ rule: RuleGroup.Rule) { self.rule = rule }

    /// Continues where the previous version of the rule has stopped.
    mutating func resume(from old: RuleMachine) {
        alerts = old.alerts
        evaluatedAt = old.evaluatedAt
        written = old.written
    }

    /// Returns the markers that end its series when the rule is removed.
    func staleSeries(at now: Int64) -> [Series] {
        written.sorted().map { Series(labels: $0, samples: [Sample(time: now, value: Sample.staleValue)]) }
    }

    /// - Returns: the series to store, with stale markers for those that are gone, and the alerts that were resolved.
    mutating func evaluate(in scope: TemplateScope, limit: Int, at now: Int64) -> (series: [Series], resolved: [Alert])
    {
        evaluatedAt = now
        var resolved: [Alert] = []
        do throws(QueryError) {
            let result = try scope.engine.instant(rule.query, at: scope.time, in: scope.source).samples ?? []
            let output =
                try rule.isAlerting ? alertSeries(result, scope, at: now, resolved: &resolved) : recorded(result)
            let count = rule.isAlerting ? alerts.count : output.count
            guard limit == 0 || count <= limit else {
                resolved += alerts.compactMap { $0.resolved(at: now) }
                alerts = []
                throw QueryError(.limit, "the rule gives \(count) series, and its group's limit is \(limit)")
            }
            let current = Set(output.map(\.labels))
            let gone = written.subtracting(current).sorted().map { InstantSample(labels: $0, value: Sample.staleValue) }
            (written, error) = (current, nil)
            return (
                (output + gone).map { Series(labels: $0.labels, samples: [Sample(time: scope.time, value: $0.value)]) },
                resolved
            )
        } catch {
            self.error = error.description
            return ([], resolved)
        }
    }

    private func recorded(_ result: [InstantSample]) throws(QueryError) -> [InstantSample] {
        var (output, seen) = (result, Set<Labels>())
        for index in output.indices {
            output[index].labels[Labels.metricName] = rule.name
            for field in rule.labels { output[index].labels[field.name] = field.text }
            guard seen.insert(output[index].labels).inserted else { throw Self.duplicateError(output[index].labels) }
        }
        return output
    }

    private mutating func alertSeries(
        _ result: [InstantSample], _ scope: TemplateScope, at now: Int64, resolved: inout [Alert]
    ) throws(QueryError) -> [InstantSample] {
        var found = try holding(result, scope, at: now)
        var next: [Alert] = []
        // After the clock was set back, a pending alert begins anew instead of waiting for the clock to catch up.
        for var alert in alerts where alert.state == .firing || alert.activeAt <= now {
            if let fresh = found.removeValue(forKey: alert.labels) {
                (alert.value, alert.annotations, alert.missingSince) = (fresh.value, fresh.annotations, nil)
            } else if alert.state == .firing, now - (alert.missingSince ?? now) < rule.keepFiring,
                next.count < AlertSettings.maxAlertsPerRule
            {
                alert.missingSince = min(alert.missingSince ?? now, now)
            } else {
                if let ended = alert.resolved(at: now) { resolved.append(ended) }
                continue
            }
            next.append(alert)
        }
        alerts = (next + found.values).sorted { $0.labels < $1.labels }
        for index in alerts.indices where alerts[index].state == .pending && now - alerts[index].activeAt >= rule.hold {
            alerts[index].firedAt = now
        }
        return alerts.flatMap { alert in
            var (state, since) = (alert.labels, alert.labels)
            (state[Labels.metricName], since[Labels.metricName]) = ("ALERTS", "ALERTS_FOR_STATE")
            state["alertstate"] = alert.state.rawValue
            return [
                InstantSample(labels: state, value: 1),
                InstantSample(labels: since, value: Double(alert.activeAt / 1000)),
            ]
        }
    }

    private func holding(_ result: [InstantSample], _ scope: TemplateScope, at now: Int64) throws(QueryError)
        -> [Labels: Alert]
    {
        guard result.count <= AlertSettings.maxAlertsPerRule else {
            throw QueryError(
                .limit,
                "the rule gives \(result.count) alerts, more than \(AlertSettings.maxAlertsPerRule); aggregate them")
        }
        var found: [Labels: Alert] = [:]
        for sample in result {
            let data = scope.data(for: sample)
            var labels = sample.labels.withoutName
            for field in rule.labels { labels[field.name] = field.template?.text(for: data, in: scope) ?? field.text }
            labels["alertname"] = rule.name
            var alert = Alert(labels: labels, expression: rule.expression, value: sample.value.goText(), activeAt: now)
            for field in rule.annotations { alert.annotations[field.name] = field.template?.text(for: data, in: scope) }
            guard found.updateValue(alert, forKey: labels) == nil else { throw Self.duplicateError(labels) }
        }
        return found
    }

    private static func duplicateError(_ labels: Labels) -> QueryError {
        QueryError(.execution, "with the rule's labels, more than one series has the labels \(labels)")
    }
}

extension Alert {
    /// Returns the alert as resolved at `now`, or nil if it never fired.
    func resolved(at now: Int64) -> Alert? {
        var alert = self
        alert.resolvedAt = now
        return state == .firing ? alert : nil
    }
}
