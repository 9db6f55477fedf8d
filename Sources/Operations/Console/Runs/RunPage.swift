import ApusObservability
import ApusTelemetryStore
import ApusTransactions

struct RunPage: Sendable {
    static let path: String = RunsSection.path + "/run"
    private static let tracesPath: String = path + "/traces"
    private static let maxSpans: Int = 2_000
    /// The run's page searches for a trace only this long after its start, because a search reads all spans in range.
    private static let firstTraceMilliseconds: Int64 = 15_000
    /// The clocks of the run and of its spans may differ.
    private static let slackMilliseconds: Int64 = 2_000

    let client: RunClient
    let telemetry: TelemetryStore

    func addRoutes(to routes: PageRoutes) {
        routes.get(Self.path) { try await page($0) }
        routes.get(Self.tracesPath) { visit in
            let location = try RunLocation(visit)
            guard let run = try await client.detail(at: location, includesValues: false) else {
                return Self.missing(location)
            }
            let spans: [SpanRecord] = try await spans(of: run.summary, until: run.summary.endedAt)
            let table: HTML = TracesSection.table(
                spans,
                whenEmpty: "There is none. It was not sampled, is older than what is kept, or has not arrived yet.")
            return ConsolePage(
                title: "Traces of the \(location.title)", subtitle: "A run that waits or is resumed can have several.",
                tools: .button("Back to the run", to: location.link()),
                content: "<section class='card'>\(table)</section>"
            )
        }
    }

    static func missing(_ location: RunLocation) -> ConsolePage {
        let text: String = "\(location.source.name) has no \(location.title). It may have been purged, or have moved."
        return ConsolePage(
            title: "Not Found", tools: .button("Search everywhere", to: RunListPage.path.with(["q": location.run.id])),
            content: .notice(text, .bad), status: 404)
    }

    private func page(_ visit: Visit) async throws -> ConsolePage {
        let location = try RunLocation(visit)
        // Values are users' data, which a grant that only reads telemetry does not cover.
        guard let run = try await client.detail(at: location, includesValues: visit.mayChange) else {
            return Self.missing(location)
        }
        let summary: RunSummary = run.summary
        let firstEnd: Int64 = min(summary.endedAt ?? .max, summary.startedAt &+ Self.firstTraceMilliseconds)
        let first: SpanRecord? = try await spans(of: summary, until: firstEnd).min {
            $0.startUnixNanoseconds < $1.startUnixNanoseconds
        }
        var buttons: [HTML] = (visit.mayChange ? run.actions : []).map {
            .button($0.label, to: RunActionPage.link(to: $0, at: location))
        }
        if let first { buttons.append(.button("First trace", to: TracesSection.link(to: first.traceID))) }
        buttons.append(.button("All traces", to: location.link(Self.tracesPath)))
        let done: RunAction.Kind? = try visit.choice("done")
        let isConfirmed: Bool = done != nil && run.interventions.last?.action.kind == done
        let cards: [HTML] = [
            .card("Summary", "\(Self.facts(of: run, at: location))<div class='row'>\(buttons)</div>"),
            .card("Values", Self.values(of: run, areShown: visit.mayChange)), .card("Steps", Self.steps(of: run)),
            run.signals.isEmpty ? "" : Self.signals(of: run), .card("History", RunHistory(run).table),
        ]
        return ConsolePage(
            title: summary.reference.id,
            subtitle:
                "A run of the \(summary.reference.type.rawValue) <b>\(summary.kind)</b> in the service \(location.source.name).",
            tools: .button("All runs", to: RunListPage.path), refresh: summary.status.isUnfinished ? .seconds(1) : nil,
            content: "\(if: isConfirmed, .notice("The run was \(done?.pastTense ?? "").", .accent))\(cards)")
    }

    private func spans(of run: RunSummary, until end: Int64?) async throws -> [SpanRecord] {
        func nanoseconds(_ milliseconds: Int64) -> Int64 { min(max(milliseconds, 0), .max / 1_000_000) * 1_000_000 }
        let start: Int64 = nanoseconds(run.startedAt &- Self.slackMilliseconds)
        let last: Int64 = end.map { nanoseconds($0 &+ Self.slackMilliseconds) } ?? .max
        let key: String = "\(run.reference.type.telemetryName).id"
        let query = SpanQuery(
            text: SpanQuery.tag(key, run.reference.id), time: start...max(start, last), limit: Self.maxSpans)
        // The search also finds spans that have the tag in an event or a text.
        return try await telemetry.spans(query).filter { $0.attributes[key: key]?.description == run.reference.id }
    }

    private static func facts(of run: RunDetail, at location: RunLocation) -> HTML {
        let summary: RunSummary = run.summary
        var pairs: [(String, HTML)] = [("Status", summary.status.badge)]
        if let tenant = summary.tenant { pairs.append(("Tenant", "<span class='long'>\(tenant)</span>")) }
        if let step = summary.step { pairs.append(("Step", "\(step)")) }
        if let error = summary.error { pairs.append(("Error", "<span class='long'>\(error)</span>")) }
        if let cause = run.cause, cause != summary.error {
            pairs.append(("Cause", "<span class='long'>\(cause)</span>"))
        }
        pairs.append(("Started", .instant(summary.startedAt)))
        if let next = summary.nextAt { pairs.append(("Next", .instant(next))) }
        if let end = summary.endedAt { pairs.append(("Ended", .instant(end))) }
        if let owner = run.owner { pairs.append(("Instance", "<code>\(owner)</code>")) }
        if let parent = run.parent {
            let link: String = RunLocation(source: location.source, run: RunReference(type: .workflow, id: parent))
                .link()
            pairs.append(("Parent", .link(parent, to: link)))
        }
        return .pairs(pairs)
    }

    private static func values(of run: RunDetail, areShown: Bool) -> HTML {
        guard areShown else {
            return .empty("Inputs, results and payloads require permission to edit in the namespace \(Gate.namespace).")
        }
        var pairs: [(String, HTML)] = [(run.summary.reference.type == .saga ? "State" : "Input", text(of: run.input))]
        if run.output != nil { pairs.append(("Result", text(of: run.output))) }
        return .pairs(pairs)
    }

    private static func signals(of run: RunDetail) -> HTML {
        let table: HTML = .table(["Signal", "Sent", "Payload"], run.signals, whenEmpty: "") {
            ["<b class='long'>\($0.name)</b>", $0.sentAt.map { HTML.instant($0) } ?? "", text(of: $0.payload)]
        }
        return .card(run.summary.reference.type == .saga ? "Signals" : "Signals that it has not taken", table)
    }

    private static func text(of value: RunValue?) -> HTML {
        guard let value else { return "" }
        let rest: HTML = "… <small>(\(value.byteCount) bytes in all)</small>"
        return "<span class='long'><code class='long'>\(value.json)</code>\(if: value.isTruncated, rest)</span>"
    }

    private static func steps(of run: RunDetail) -> HTML {
        let columns: [String] = ["Step", "Status", "Attempts", "Waits until", "Result or last error"]
        let table: HTML = .table(columns, run.steps, whenEmpty: "No step has begun.") { step in
            let undoing: HTML = " <small>and \(step.compensationAttempts) to compensate</small>"
            let role: String = step.role == step.name ? "" : step.role ?? ""
            let status: RunStatus = run.summary.status == .parked && step.status.isUnfinished ? .parked : step.status
            let isWait: Bool = step.role == "timer" || step.role == "signal"
            let hasAttempts: Bool = !isWait && step.attempts + step.compensationAttempts > 0
            return [
                "<span class='long'><b>\(step.name)</b> <small>\(role)</small></span>", status.badge,
                hasAttempts ? "\(step.attempts)\(if: step.compensationAttempts > 0, undoing)" : "",
                step.dueAt.map { HTML.instant($0) } ?? "",
                step.error.map { "<span class='long'>\($0)</span>" as HTML } ?? text(of: step.value),
            ]
        }
        return
            "\(if: run.omittedSteps > 0, .remark("The first \(run.omittedSteps) steps are left out.", .plain))\(table)"
    }
}
