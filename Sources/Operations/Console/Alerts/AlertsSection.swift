import ApusAlerting
import ApusJSON
import ApusPromQL
import ApusTelemetryStore

struct AlertsSection: ConsoleSection {
    static let path = "/alerts"
    private static let rulesPath = path + "/rules"
    private static let shownResolved = 20

    let tab = ConsoleTab(title: "Alerts", path: path)
    let alerts: AlertService
    let telemetry: TelemetryStore
    let timeline: AuditTimeline
    let listsRuns: Bool

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { _ in list() }
        routes.get(Self.rulesPath) { rules($0) }
        routes.get(Alert.path) { visit in
            // The same labels can fire many times. If `since` is missing or has expired, show the latest alert.
            let all = (alerts.alerts + alerts.history).filter { $0.id == visit["id"] }
            guard let alert = all.first(where: { String($0.activeAt) == visit["since"] }) ?? all.first else {
                throw Problem.notFound("The alert was not found. It may have cleared while it was pending.")
            }
            return try await AlertPage(
                alert: alert, visit: visit, telemetry: telemetry, timeline: timeline, listsRuns: listsRuns
            ).page()
        }
        SilencePages(alerts: alerts).addRoutes(to: routes)
    }

    private func list() -> ConsolePage {
        let (active, resolved) = (alerts.alerts, Array(alerts.history.prefix(Self.shownResolved)))
        let failing = alerts.rules.count { $0.error != nil }
        let undelivered: [HTML] = alerts.deliveries.compactMap { delivery in
            delivery.error.map {
                .notice("The last notification to \(delivery.receiver) was not delivered: \($0)", .bad)
            }
        }
        return ConsolePage(
            title: tab.title, subtitle: "Firing, pending and resolved alerts.",
            tools: "\(HTML.button("Rules", to: Self.rulesPath))\(HTML.button("Silences", to: SilencePages.path))",
            refresh: .seconds(2),
            content: """
                \(undelivered)\(if: failing > 0, .notice("Rules that cannot be evaluated: \(failing). See Rules.", .bad))
                \(HTML.card("Active", Alert.table(active, whenEmpty: "No alerts are firing or pending.")))
                \(HTML.card("Recently resolved", Alert.table(resolved, whenEmpty: "No alert has been resolved yet.")))
                """)
    }

    /// Lists failing rules first, then those with alerts.
    private func rules(_ visit: Visit) -> ConsolePage {
        let rules = visit.filter(alerts.rules) { [$0.name, $0.group, $0.expression] }
            .sorted { ($0.error == nil ? 0 : 1, $0.alertCount) > ($1.error == nil ? 0 : 1, $1.alertCount) }
        let table = HTML.table(["Rule", "State", "For", "Query"], rules, whenEmpty: "No rule matches.") { rule in
            let state: HTML =
                rule.error.map { "\(HTML.badge("error", .bad))<small class='long'>\($0)</small>" }
                ?? (rule.alertCount > 0
                    ? .badge("\(rule.alertCount) active", .warning)
                    : rule.evaluatedAt == nil
                        ? .badge("not evaluated yet") : .badge(rule.isAlerting ? "inactive" : "recording", .good))
            return [
                "<b>\(rule.name)</b><br><small class='long'>\(rule.group), \(rule.origin)</small>", state,
                rule.holdMilliseconds > 0 ? .number(PrometheusDuration.text(milliseconds: rule.holdMilliseconds)) : "",
                .query(rule.expression),
            ]
        }
        return ConsolePage(title: "Rules", tools: .filter(visit), content: "<section class='card'>\(table)</section>")
    }
}

extension Alert {
    static let path = AlertsSection.path + "/one"

    var tone: HTML.Tone { state == .firing ? .bad : state == .pending ? .warning : .good }

    var badges: HTML {
        "\(HTML.badge(state.rawValue, tone))\(if: !silencedBy.isEmpty, .badge("silenced"))\(if: isInhibited, .badge("inhibited"))"
    }

    var summary: String { annotations["summary"] ?? annotations["description"] ?? annotations["message"] ?? "" }

    var labelBadges: [HTML] {
        labels.pairs.filter { $0.name != "alertname" }.map { .badge("\($0.name)=\($0.value)".shortened(to: 80)) }
    }

    static func table(_ alerts: [Alert], whenEmpty: String) -> HTML {
        .table(["Alert", "Summary", "Labels", "Since"], alerts, whenEmpty: whenEmpty) { alert in
            let link = path.with(["id": alert.id, "since": String(alert.activeAt)])
            let lasted = alert.resolvedAt.map { Figures.age(seconds: Double($0 - alert.activeAt) / 1e3) }
            return [
                "<b>\(HTML.link(alert.name, to: link))</b> \(alert.badges)",
                "<span class='long'>\(alert.summary.shortened(to: 300))</span>", "\(alert.labelBadges)",
                "\(HTML.time(unixMilliseconds: alert.activeAt))\(lasted.map { " <small class='number'>for \($0)</small>" as HTML })",
            ]
        }
    }
}

extension AlertService {
    func firingCard() -> HTML? {
        let firing = alerts.filter { $0.state == .firing }
        guard !firing.isEmpty else { return nil }
        let shown = firing.prefix(5)
        let more: HTML = "<p class='empty'>\(HTML.link("All \(firing.count)", to: AlertsSection.path))</p>"
        return .card("Firing", "\(Alert.table(Array(shown), whenEmpty: ""))\(if: firing.count > shown.count, more)")
    }
}
