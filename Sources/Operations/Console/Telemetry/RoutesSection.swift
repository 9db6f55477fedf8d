import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation

struct RoutesSection: ConsoleSection {
    static let path = "/routes"
    private static let routePath = path + "/one"
    private static let maximumExemplars = 20

    let tab = ConsoleTab(title: "Routes", path: path)
    let telemetry: TelemetryStore
    let timeline: AuditTimeline

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in try await SerialWork.pages.perform { try list(visit) } }
        routes.get(Self.routePath) { try await route($0) }
    }

    /// Lists the failing routes first, then the slowest.
    private func list(_ visit: Visit) throws -> ConsolePage {
        let (period, service) = (try Period(visit, standard: "5m", in: telemetry), visit.optional("service"))
        let shown = telemetry.routes(last: period.length).filter {
            $0.calls.calls > 0 && (service ?? $0.service) == $0.service
        }
        .sorted { $0.calls.urgency > $1.calls.urgency }
        let series = RouteSeries(telemetry: telemetry, period: period, service: service)
        // If a query fails for too many series, only its chart is omitted.
        let charts = [try? series.rates(), try? series.rates(onlyFailed: true), try? series.quantile(0.99)]
        let table = HTML.table(
            ["Route", "Rate", "Errors", "p99", "p50"], shown, whenEmpty: "No requests in this time range."
        ) {
            route in
            let key = RouteSeries.Key(service: route.service, route: route.route)
            let cells: [HTML] = zip(route.calls.cells, zip(charts, [HTML.Tone.accent, .bad, .accent])).map {
                cell, chart in
                let line = Chart.Line(name: "", samples: chart.0?[key] ?? [], tone: chart.1)
                return "<span class='number'>\(Chart(period: period, lines: [line]).small)\(cell)</span>"
            }
            let link = Self.routePath.with(["service": route.service, "route": route.route, "last": period.name])
            return ["<span class='long'><b>\(route.service)</b> \(HTML.link(route.route, to: link))</span>"] + cells
                + [.number(Figures.duration(seconds: route.calls.p50Seconds))]
        }
        return ConsolePage(
            title: service.map { "Routes of \($0)" } ?? tab.title,
            subtitle: "In \(period.text), sorted by errors and then by latency.",
            tools: period.choices(at: tab.path.with(["service": service ?? ""])), refresh: period.refresh,
            content: "<section class='card'>\(table)</section>")
    }

    private func route(_ visit: Visit) async throws -> ConsolePage {
        let period = try Period(visit, standard: "5m", in: telemetry)
        let key = RouteSeries.Key(service: visit["service"], route: visit["route"])
        let all = try await SerialWork.pages.perform { telemetry.routes(last: period.length) }
        let calls = all.first { $0.service == key.service && $0.route == key.route }?.calls
        let exemplars = Array(
            telemetry.exemplars(service: key.service, route: key.route, last: period.length).prefix(
                Self.maximumExemplars))
        let traces = HTML.table(
            ["Trace", "Duration", "Time"], exemplars, whenEmpty: "No exemplars in this time range."
        ) {
            [
                "<code>\(HTML.link($0.traceID.description, to: TracesSection.link(to: $0.traceID)))</code>",
                .number(Figures.duration(seconds: $0.value)), .clock(Date(unixNanoseconds: $0.unixNanoseconds)),
            ]
        }
        // The gateway's spans are not named after its routes.
        let search = TracesSection.path.with([
            "service": key.service, "name": key.service == ServiceGraph.gateway ? "" : key.route, "last": period.name,
        ])
        let changes = await timeline.read(for: visit.principal).entries
        let charts = try await SerialWork.pages.perform { try self.charts(key, period, exemplars, marks: changes) }
        return ConsolePage(
            title: key.route, subtitle: "A route of <b>\(key.service)</b>, in \(period.text).",
            tools: """
                \(period.choices(at: Self.routePath.with(["service": key.service, "route": key.route])))
                \(HTML.button("Slowest traces", to: search.with(["show": "slowest"])))
                \(HTML.button("Failed traces", to: search.with(["show": "failed"])))
                """, refresh: period.refresh,
            content: "\(calls.map(figures))\(charts)\(HTML.card("Exemplars", traces))")
    }

    private func figures(_ calls: CallSummary) -> HTML {
        .figures([
            .figure(Figures.rate(calls.callsPerSecond), "requests"),
            .figure(Figures.percent(calls.errorShare), "errors", calls.tone),
            .figure(Figures.duration(seconds: calls.p50Seconds), "p50"),
            .figure(Figures.duration(seconds: calls.p99Seconds), "p99", calls.timeTone),
        ])
    }

    private func charts(
        _ key: RouteSeries.Key, _ period: Period, _ exemplars: [MetricRecord.Exemplar], marks: [AuditEntry]
    ) throws -> HTML {
        let series = RouteSeries(telemetry: telemetry, period: period, service: key.service)
        let rates = [
            Chart.Line(name: "all", samples: try series.rates()[key] ?? []),
            Chart.Line(name: "failed", samples: try series.rates(onlyFailed: true)[key] ?? [], tone: .bad),
        ]
        let times = try [("p99", 0.99), ("p50", 0.5)].map {
            Chart.Line(name: $0, samples: try series.quantile($1)[key] ?? [])
        }
        let dots = exemplars.map {
            Chart.Dot(
                sample: Sample(time: $0.unixNanoseconds / 1_000_000, value: $0.value),
                title: "A trace of \(Figures.duration(seconds: $0.value))", link: TracesSection.link(to: $0.traceID))
        }
        let rate = Chart(period: period, lines: rates, format: Figures.rate, marks: marks)
        let time = Chart(
            period: period, lines: times, format: { Figures.duration(seconds: $0) }, dots: dots, marks: marks)
        return """
            <div class='beside'>\(HTML.card("Rate and errors", rate.html("Requests per second")))
            \(HTML.card("Latency", time.html("Request duration")))</div>
            """
    }
}
