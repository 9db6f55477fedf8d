import ApusJSON
import ApusPromQL
import ApusTelemetryStore

/// The list of metrics, and any PromQL query as a chart and a table.
struct MetricsSection: ConsoleSection {
    /// `/metrics` is the console's own scrape endpoint.
    static let path: String = "/query"
    private static let pageSize: Int = 50

    let tab: ConsoleTab = ConsoleTab(title: "Metrics", path: path)
    let telemetry: TelemetryStore

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let query: String = visit.trimmed("query")
            let page: ConsolePage = ConsolePage(title: tab.title, controls: form(query, visit), content: "")
            return try await page.completed { result in
                let period: Period = try Period(visit, in: telemetry)
                result = try await SerialWork.pages.perform {
                    if !query.isEmpty { return try graph(query, visit, in: period) }
                    return try visit["metric"].isEmpty ? list(visit, in: period) : metric(visit, in: period)
                }
            }
        }
    }

    private func form(_ query: String, _ visit: Visit) -> HTML {
        let field: HTML = .input(
            "PromQL", name: "query", value: query.replacing("\n", with: " "), "spellcheck='false' autocapitalize='none'"
        )
        return
            "<form class='card row query'>\(field)\(PeriodFields(visit).html)<button class='primary'>Run</button></form>"
    }

    private func list(_ visit: Visit, in period: Period) throws -> ConsolePage {
        let all: [ListedMetric] = ListedMetric.all(in: period, of: telemetry)
        let rows: [ListedMetric] = visit.filter(all) { [$0.name, $0.help] + $0.series.keys.sorted() }.filter {
            $0.type == (visit.optional("type") ?? $0.type)
        }
        let pager: Pager = try Pager(visit, size: Self.pageSize)
        let whenEmpty: String =
            all.isEmpty
            ? "No metric has samples in this time range. Metrics arrive by OTLP, remote write or --scrape."
            : "No metric matches the filter."
        let table: HTML = .table(
            ["Metric", "Type", "Series"], Array(rows[pager.range(of: rows.count)]), whenEmpty: whenEmpty
        ) {
            let link: HTML = .link($0.name, to: period.fields.added(to: tab.path.with(["metric": $0.name])))
            return [
                "<code class='long'>\(link)</code> <small class='lead long'>\($0.help.headline(200))</small>",
                .badge($0.type), .number(String($0.series.values.reduce(0, +))),
            ]
        }
        let types: [(value: String, text: String)] = [("", "all")] + ListedMetric.types.map { ($0, $0) }
        let target: String = period.fields.added(to: tab.path.with(["q": visit["q"], "type": visit["type"]]))
        return ConsolePage(
            title: tab.title, subtitle: "Pick a metric with samples in \(period.text), or write a query.",
            controls: form("", visit),
            content: """
                <section class='card'><form class='row' role='search'>
                \(HTML.input("Filter by name or help", name: "q", value: visit["q"], "type='search' class='wide'"))
                \(HTML.select("Type", name: "type", types, chosen: visit["type"]))\(period.fields.hidden)
                <button>Filter</button></form>\(table)</section>\(pager.html(count: rows.count, "Metrics", at: target))
                """)
    }

    private func metric(_ visit: Visit, in period: Period) throws -> ConsolePage {
        guard let metric = ListedMetric.all(in: period, of: telemetry).first(where: { $0.name == visit["metric"] })
        else {
            throw Problem.notFound("The metric \(visit["metric"]) has no samples in this time range.")
        }
        let label: String = visit.optional("by") ?? "job"
        let views: [(name: String, query: String)] = metric.views(by: label, in: period)
        let view: (name: String, query: String) = views.first { $0.name == visit["view"] } ?? views[0]
        func choice(_ text: String, view: String, by: String, isCurrent: Bool) -> HTML {
            let target: String = period.fields.added(
                to: tab.path.with(["metric": metric.name, "view": view, "by": by]))
            return "<a href='\(target)'\(if: isCurrent, " aria-current='true'")>\(text)</a>"
        }
        let viewLinks: [HTML] = views.map { choice($0.name, view: $0.name, by: label, isCurrent: $0.name == view.name) }
        // Raw series are not grouped, so a label leads to the first view that is.
        let grouped: String = view.name == "raw" ? views.first { $0.name != "raw" }?.name ?? "" : view.name
        let labelLinks: [HTML] = metric.labelNames(in: period, of: telemetry).map {
            choice($0, view: grouped, by: $0, isCurrent: $0 == label && view.name != "raw")
        }
        let isDuration: Bool = metric.name.hasSuffix("_seconds") && metric.type == "histogram" && view.name != "rate"
        var page: ConsolePage = try graph(view.query, visit, in: period, isDuration: isDuration)
        page.title = metric.name
        page.subtitle = "\(HTML.badge(metric.type))\(metric.help)"
        page.content = """
            <div class='views'><div class='choices' role='group' aria-label='View'><b>View</b>\(viewLinks)</div>
            <div class='choices' role='group' aria-label='Group by'><b>Group by</b>\(labelLinks)</div></div>\(page.content)
            """
        return page
    }

    private func graph(_ query: String, _ visit: Visit, in period: Period, isDuration: Bool = false) throws
        -> ConsolePage
    {
        let series: [Series] = try telemetry.range(query, in: period)
        let lines: [Chart.Line] = series.map {
            Chart.Line(name: Self.legend($0.labels, among: series), samples: $0.samples)
        }
        var chart: Chart = Chart(period: period, lines: lines)
        if isDuration { chart.format = { Figures.duration(seconds: $0) } }
        let samples: [InstantSample] = try telemetry.instant(query, in: period)
        let pager: Pager = try Pager(visit, size: Self.pageSize)
        let table: HTML = .table(
            ["Series", "Value"], Array(samples[pager.range(of: samples.count)]), whenEmpty: "No series."
        ) {
            ["<code class='long'>\($0.labels.description)</code>", .number(Figures.exact($0.value))]
        }
        let hasValues: Bool = series.contains { $0.samples.contains(where: \.value.isFinite) }
        let hint: HTML = .empty(
            "No data in this time range."
                + (query.contains("rate(")
                    ? " A rate needs two samples in its window, and a quantile or mean a new observation." : ""))
        let target: String = period.fields.added(to: tab.path.with(["query": query]))
        return ConsolePage(
            title: tab.title, subtitle: "The result in \(period.text).",
            tools: .button("All metrics", to: period.fields.added(to: tab.path)), controls: form(query, visit),
            content: """
                <section class='card'>\(hasValues ? chart.html("The result over time") : hint)</section>
                \(HTML.card("Values at the end of the time range", table))\(pager.html(count: samples.count, "Series", at: target))
                """)
    }

    /// Leaves out the labels that all drawn series share.
    private static func legend(_ labels: Labels, among series: [Series]) -> String {
        let drawn: ArraySlice<Series> = series.prefix(Chart.maximumLines)
        let own: Labels = labels.filter { name in drawn.contains { $0.labels[name] != labels[name] } }
        return labels.pairs.isEmpty ? "" : (own.pairs.isEmpty ? labels : own).description
    }
}

extension HTML {
    /// Returns PromQL as a link to its chart.
    static func query(_ text: String) -> HTML {
        let shown = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return "<code class='long'>\(HTML.link(shown, to: MetricsSection.path.with(["query": text])))</code>"
    }
}
