import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import ApusTransactions

/// Jobs, workflows and sagas: their runs from the components, and their totals from metrics and spans.
struct RunsSection: ConsoleSection {
    static let path: String = "/runs"
    private static let recentRuns = 10
    private static let noRuns: HTML = .notice(
        "To list and operate single runs, start the console with the control plane's --endpoints.", .plain)

    let tab = ConsoleTab(title: "Runs", path: path)
    let telemetry: TelemetryStore
    /// Nil in a console without a control plane.
    let client: RunClient?

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let period = try Period(visit, in: telemetry)
            async let preview = client.map(RunListPage.init)?.preview(visit)
            let parts = [
                try await part("saga", "Sagas", period), try await part("workflow", "Jobs and workflows", period),
            ]
            let runs: (form: HTML, card: HTML) = try await preview ?? ("", Self.noRuns)
            return ConsolePage(
                title: "Runs", subtitle: "The latest runs, and the totals of \(period.text).",
                tools: period.choices(at: tab.path), controls: runs.form, refresh: period.refresh,
                content: "\(runs.card)\(parts)")
        }
        guard let client else { return }
        RunListPage(client: client).addRoutes(to: routes)
        RunPage(client: client, telemetry: telemetry).addRoutes(to: routes)
        RunActionPage(client: client, log: RunActionLog(store: client.store)).addRoutes(to: routes)
        PausePage(client: client, log: RunActionLog(store: client.store)).addRoutes(to: routes)
        BulkActionPage(client: client, log: RunActionLog(store: client.store)).addRoutes(to: routes)
    }

    /// Returns the notice of the overview about parked runs; nothing if there are none.
    static func parkedNotice(from telemetry: TelemetryStore, in period: Period, listsRuns: Bool) throws -> HTML {
        let counts: [(label: String, count: Double)] = try [
            ("workflow", "parked jobs and workflows"), ("saga", "parked sagas"),
        ]
        .map { ($1, try telemetry.instant(parkedCount(of: $0), in: period).first?.value ?? 0) }
        let figures: [HTML] = counts.filter { $0.count > 0 }.map { .figure(Figures.count($0.count), $0.label, .bad) }
        guard !figures.isEmpty else { return "" }
        let link: String = listsRuns ? RunListPage.path.with(["status": RunStatus.parked.rawValue]) : path
        return .card(
            "Work that needs an operator",
            "\(HTML.figures(figures))<div class='row'>\(HTML.button("Parked runs", to: link))</div>")
    }

    private static func parkedCount(of kind: String) -> String { "sum(max by (job, partition) (apus_\(kind)_stuck))" }

    /// - Parameter kind: `saga` or `workflow`, as it appears in metric names, labels and span attributes.
    private func part(_ kind: String, _ heading: String, _ period: Period) async throws -> HTML {
        let query = SpanQuery(text: "\(kind).name=", time: period.nanoseconds, limit: 200)
        // Without a match, a search reads every span of the period.
        let isUsed = try !telemetry.instant("count({__name__=~'apus_\(kind)_(active|stuck)'})", in: period).isEmpty
        let spans = isUsed ? try await telemetry.spans(query) : []
        return try await SerialWork.pages.perform { try content(kind, heading, period, spans: spans) }
    }

    private func content(_ kind: String, _ heading: String, _ period: Period, spans: [SpanRecord]) throws -> HTML {
        let ended = try telemetry.range(
            "sum by (\(kind), outcome) (rate(apus_\(kind)_total[\(period.rateWindow)]))", in: period)
        // The instances of a job count the same database, unless they serve different partitions.
        let gauges = try [
            "sum(apus_\(kind)_active)", "sum(max by (job, partition) (apus_\(kind)_overdue))",
            Self.parkedCount(of: kind),
        ].map { try telemetry.instant($0, in: period).first?.value }
        guard !ended.isEmpty || gauges.contains(where: { $0 != nil }) else {
            return .card(heading, .empty("No service reports any."))
        }
        let figures = zip(gauges, [("running", HTML.Tone.plain), ("overdue", .bad), ("parked", .bad)]).map {
            value, kind in
            HTML.figure(Figures.count(value ?? 0), kind.0, value ?? 0 > 0 ? kind.1 : .plain)
        }
        let outcomes: [HTML] = try telemetry.instant(
            "sum by (outcome) (increase(apus_\(kind)_total[\(period.name)])) > 0", in: period
        ).sorted { $0.labels < $1.labels }.map {
            HTML.figure(Figures.count($0.value), $0.labels["outcome"], Self.tone(of: $0.labels["outcome"]) ?? .plain)
        }
        let lines: [Chart.Line] = ended.map {
            let outcome: String = $0.labels["outcome"]
            return Chart.Line(name: "\($0.labels[kind]) \(outcome)", samples: $0.samples, tone: Self.tone(of: outcome))
        }
        return """
            <h2 class='over'>\(heading)</h2>\(HTML.figures(figures))\(if: !outcomes.isEmpty, .figures(outcomes))
            \(HTML.card("Ended", Chart(period: period, lines: lines, format: Figures.rate).html("\(heading) that ended, a second")))
            \(HTML.card("Steps", try steps(kind, period)))
            \(HTML.card("Latest traces", TracesSection.table(spans, limit: Self.recentRuns, whenEmpty: "No traces in this time range.")))
            """
    }

    /// Returns nil for a success, so that the lines of different sagas keep different colours.
    private static func tone(of outcome: String) -> HTML.Tone? {
        RunStatus(rawValue: outcome).flatMap { $0 == .succeeded ? nil : $0.tone }
    }

    private func steps(_ kind: String, _ period: Period) throws -> HTML {
        let (metric, by) = ("apus_\(kind)_step_duration_seconds", "\(kind), step, kind")
        let counts = try telemetry.instant(
            "sum by (\(by), outcome) (increase(\(metric)_count[\(period.name)])) > 0", in: period)
        let times = try telemetry.instant(
            "histogram_quantile(0.99, sum by (le, \(by)) (rate(\(metric)_bucket[\(period.name)])))", in: period)
        let steps = Dictionary(grouping: counts) { $0.labels.filter { $0 != "outcome" } }.sorted {
            ($0.key[kind], $0.key) < ($1.key[kind], $1.key)
        }
        return .table(["Step", "Attempts, about", "p99"], steps, whenEmpty: "No step ran in this time.") {
            step, outcomes in
            let badges = outcomes.sorted { $0.value > $1.value }.map {
                let outcome = $0.labels["outcome"]
                return HTML.badge("\(Figures.count($0.value)) \(outcome)", outcome == "succeeded" ? .good : .warning)
            }
            let isPlain = ["", "action"].contains(step["kind"])
            return [
                "<span class='long'><b>\(step[kind])</b> \(step["step"])</span> \(if: !isPlain, .badge(step["kind"]))",
                "\(badges)",
                .number(Figures.duration(seconds: times.first { $0.labels == step }?.value)),
            ]
        }
    }
}
