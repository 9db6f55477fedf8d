import ApusPromQL
import ApusTelemetryStore

/// Any PromQL query, as a chart and a table.
struct MetricsSection: ConsoleSection {
    /// `/metrics` is the console's own, for Prometheus.
    static let path = "/query"
    private static let examples = [
        "sum by (service) (rate(http_server_request_duration_seconds_count[1m]))",
        "histogram_quantile(0.99, sum by (le, peer) (rate(apus_client_call_duration_seconds_bucket[1m])))",
        "sum by (outcome) (rate(apus_saga_total[1m]))", #"count by (__name__) ({__name__=~".+"})"#,
    ]

    let tab = ConsoleTab(title: "Metrics", path: path)
    let telemetry: TelemetryStore

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let (period, query) = (try Period(visit, in: telemetry), visit.trimmed("query"))
            let field = HTML.input(
                "PromQL", name: "query", value: query.replacing("\n", with: " "),
                "spellcheck='false' autocapitalize='none'")
            var page = ConsolePage(
                title: tab.title, subtitle: "A query over \(period.text).",
                controls:
                    "<form class='card row query'>\(field)\(period.fields.html)<button class='primary'>Run</button></form>",
                content: "")
            do {
                page.content =
                    query.isEmpty ? examples : try await SerialWork.pages.perform { try result(of: query, in: period) }
                return page
            } catch {
                return try PageFailure(error).shown(on: page)
            }
        }
    }

    private var examples: HTML {
        .card(
            "Examples",
            .table(["Query"], Self.examples, whenEmpty: "") {
                [.query($0)]
            })
    }

    private func result(of query: String, in period: Period) throws -> HTML {
        let lines = try telemetry.range(query, in: period).map {
            Chart.Line(name: $0.labels.pairs.isEmpty ? "" : $0.labels.description, samples: $0.samples)
        }
        let table = HTML.table(["Series", "Value"], try telemetry.instant(query, in: period), whenEmpty: "No series.") {
            ["<code class='long'>\($0.labels.description)</code>", .number(Figures.exact($0.value))]
        }
        return """
            <section class='card'>\(Chart(period: period, lines: lines).html("The result over time"))</section>
            \(HTML.card("At the end of the period", table))
            """
    }
}

extension HTML {
    /// PromQL, as a link to its chart.
    static func query(_ text: String) -> HTML {
        let shown = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return "<code class='long'>\(HTML.link(shown, to: MetricsSection.path.with(["query": text])))</code>"
    }
}
