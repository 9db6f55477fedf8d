import ApusAlerting
import ApusTelemetryStore
import Foundation

/// The observed service graph, firing alerts, parked runs and lost telemetry.
struct OverviewSection: ConsoleSection {
    let tab = ConsoleTab(title: "Overview", path: "/overview")
    let telemetry: TelemetryStore
    let alerts: AlertService?
    /// False in a console without a control plane.
    let listsRuns: Bool

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let period = try Period(visit, standard: "5m", in: telemetry)
            var graph = try await SerialWork.pages.perform { telemetry.serviceGraph(last: period.length) }
            graph.edges.removeAll { $0.calls.calls == 0 }
            graph.edges.sort { $0.calls.urgency > $1.calls.urgency }
            graph.nodes.sort { $0.calls.urgency > $1.calls.urgency }
            let parked: HTML = try await SerialWork.pages.perform {
                try RunsSection.parkedNotice(from: telemetry, in: period, listsRuns: listsRuns)
            }
            return ConsolePage(
                title: tab.title, subtitle: "Services and their dependencies in \(period.text).",
                tools: period.choices(at: tab.path),
                refresh: period.refresh, content: "\(alerts?.firingCard())\(parked)\(content(graph, period))\(losses())"
            )
        }
    }

    private func content(_ graph: ServiceGraph, _ period: Period) -> HTML {
        guard !graph.nodes.isEmpty else {
            return """
                <section class='card'><p class='empty'>No requests in this time range. Services export here when
                <code>OTEL_EXPORTER_OTLP_ENDPOINT</code> is the address of this console.</p></section>
                """
        }
        func link(_ service: String) -> String { RoutesSection.path.with(["service": service, "last": period.name]) }
        let services = HTML.table(["Service", "Rate", "Errors", "p99"], graph.nodes, whenEmpty: "") {
            ["<span class='long'>\(HTML.link($0.name, to: link($0.name)))</span>"] + $0.calls.cells
        }
        let calls = HTML.table(["Call", "Rate", "Errors", "p99"], graph.edges, whenEmpty: "No service called another.")
        {
            ["<span class='long'>\($0.from) → \($0.to)</span>"] + $0.calls.cells
        }
        return """
            <div class='beside'>\(HTML.card("Service graph", GraphDrawing(graph: graph, link: link).html))
            \(HTML.card("Services", services))</div>\(HTML.card("Calls, measured at the client", calls))
            """
    }

    /// Lists silent instances and dropped records, which make the other pages incomplete.
    private func losses() -> HTML {
        let silent = telemetry.processes.filter { !$0.isUp }
        let processes = HTML.table(["Job", "Instance", "Last seen"], silent, whenEmpty: "") {
            [
                "<b>\($0.job)</b>", "<code>\($0.instance)</code>",
                .time(Date(unixNanoseconds: $0.lastHeardUnixNanoseconds)),
            ]
        }
        let drops = telemetry.statistics.dropped
        let dropped = HTML.table(["Signal", "Reason", "Count"], drops, whenEmpty: "") {
            [
                "\($0.signal)",
                "<span class='long'>\($0.reason.replacing("_", with: " ")) <small>\($0.explanation)</small></span>",
                .number(String($0.count)),
            ]
        }
        return """
            \(if: !silent.isEmpty, .card("Instances that stopped reporting", processes))
            \(if: !drops.isEmpty, .card("Dropped by this console since it started", dropped))
            """
    }
}
