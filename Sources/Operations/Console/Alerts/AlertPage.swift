import ApusAlerting
import ApusPromQL
import ApusTelemetryStore
import ApusTransactions
import Foundation

/// One alert, with what may explain it: changes, traces and log lines of its service and time.
struct AlertPage: Sendable {
    /// A rule evaluates a past window, so the incident began before the alert did.
    private static let leadMilliseconds: Int64 = 5 * 60_000
    private static let shownTraces = 5
    private static let spansSearched = 2_000

    let alert: Alert
    let visit: Visit
    let telemetry: TelemetryStore
    let timeline: AuditTimeline
    /// False in a console without a control plane.
    let listsRuns: Bool

    func page() async throws -> ConsolePage {
        let period = Period(
            from: alert.activeAt - Self.leadMilliseconds, until: alert.resolvedAt.map(Date.init(unixMilliseconds:)),
            in: telemetry)
        // For a failing call, the callee is the likely cause.
        let service = ["peer", "service", "job"].map { alert.labels[$0] }.first(where: telemetry.services.contains)
        let changes = await timeline.read(for: visit.principal)
        let chart = try await SerialWork.pages.perform { self.chart(period, marks: changes.entries) }
        let search: KeyValuePairs<String, String> = [
            "service": service ?? "", "last": period.name, "until": alert.resolvedAt.map(String.init) ?? "",
        ]
        let silence = SilencePages.path.with(["matchers": AlertMatchers(equalTo: alert.labels).description])
        return ConsolePage(
            title: alert.name, subtitle: "\(alert.badges) \(alert.summary)",
            tools: """
                \(runsLink.map { HTML.button("Show runs", to: $0) })
                \(HTML.button("Search traces", to: TracesSection.path.with(search)))
                \(HTML.button("Logs", to: LogsSection.path.with(search)))\(if: visit.mayChange, .button("Silence", to: silence))
                """,
            content: """
                \(changes.card(before: Date(unixMilliseconds: alert.activeAt)))\(try await traces(of: service, in: period))
                <div class='beside'>\(HTML.card("Value of the expression", chart))\(HTML.card("Details", details))</div>
                """)
    }

    /// The link to the runs that the rule counts; nil unless it reads a metric of sagas or workflows. It names no service,
    /// because the alert's job can be a process with several components.
    private var runsLink: String? {
        guard
            let name = RunType.allCases.map(\.telemetryName).first(where: { alert.expression.contains("apus_\($0)_") })
        else { return nil }
        guard listsRuns else { return RunsSection.path }
        // The list of runs marks only a saga as overdue.
        let marks: [(text: String, status: RunStatus)] = [
            ("apus_\(name)_stuck", .parked), ("apus_saga_overdue", .overdue), (#"outcome="failed""#, .failed),
        ]
        let status: RunStatus? = marks.first { alert.expression.contains($0.text) }?.status
        // The metrics of workflows count jobs too.
        let type: String = name == RunType.saga.telemetryName ? RunType.saga.rawValue : ""
        return RunListPage.path.with(["type": type, "status": status?.rawValue ?? "", "kind": alert.labels[name]])
    }

    private func traces(of service: String?, in period: Period) async throws -> HTML {
        var query = SpanQuery(service: service, time: period.nanoseconds, limit: Self.spansSearched)
        let all = try await telemetry.spans(query)
        query.onlyFailed = true
        let failed = try await telemetry.spans(query)
        let among = all.count < Self.spansSearched ? "" : ", among the latest \(Self.spansSearched) spans"
        let (whose, none) = (service.map { " of \($0)" } ?? "", "No traces in this time range.")
        return """
            \(if: !failed.isEmpty, .card("Failed traces\(whose)", TracesSection.table(failed, limit: Self.shownTraces, whenEmpty: none)))
            \(HTML.card("Slowest traces\(whose)\(among)", TracesSection.table(all, slowestFirst: true, limit: Self.shownTraces, whenEmpty: none)))
            """
    }

    private func chart(_ period: Period, marks: [AuditEntry]) -> HTML {
        do {
            let all = try telemetry.range(alert.expression, in: period)
            // The rule's own labels may have replaced some.
            let own = all.filter { $0.labels.withoutName.pairs.allSatisfy { alert.labels[$0.name] == $0.value } }
            let lines = (own.isEmpty ? all : own).map {
                Chart.Line(name: $0.labels.description, samples: $0.samples, tone: .bad)
            }
            return Chart(period: period, lines: lines, marks: marks).html("The value of the rule's expression")
        } catch {
            return .empty("No chart: \(error)")
        }
    }

    private var details: HTML {
        let times = [("active since", alert.activeAt), ("fired", alert.firedAt), ("resolved", alert.resolvedAt)]
        var pairs: [(String, HTML)] = times.compactMap { name, time in time.map { (name, .time(unixMilliseconds: $0)) }
        }
        pairs += [
            ("last value", "\(alert.value)"), ("labels", "\(alert.labelBadges)"), ("query", .query(alert.expression)),
        ]
        return .pairs(pairs + alert.annotations.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") })
    }
}
