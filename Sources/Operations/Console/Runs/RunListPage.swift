import ApusTransactions
import Foundation

struct RunListPage: Sendable {
    static let path: String = RunsSection.path + "/list"
    static let pageSize: Int = 50
    private static let previewSize: Int = 10
    /// The longest ID that is shown on one line, which is the length of a UUID.
    private static let maxUnwrappedIDLength: Int = 36
    static let unfinished: String = "unfinished"

    let client: RunClient

    func addRoutes(to routes: PageRoutes) {
        routes.get(Self.path) { try await page($0) }
    }

    /// Returns the search form, and a card with the latest runs.
    func preview(_ visit: Visit) async throws -> (form: HTML, card: HTML) {
        let result: RunClient.Findings = try await client.list(RunQuery(limit: Self.previewSize), of: nil)
        let links: HTML = """
            <div class='row'>\(HTML.button("All runs", to: Self.path))
            \(HTML.button("Parked runs", to: Self.path.with(["status": RunStatus.parked.rawValue])))
            \(HTML.button("Unfinished runs", to: Self.path.with(["status": Self.unfinished])))</div>
            """
        let table: HTML = Self.table(result.listing.runs, whenEmpty: Self.emptyText(result))
        let paused: HTML = PausePage.card(of: result.listing.pausedKinds, for: visit)
        return (form(visit, result), "\(Self.gaps(result))\(paused)\(HTML.card("Latest runs", "\(table)\(links)"))")
    }

    private func page(_ visit: Visit) async throws -> ConsolePage {
        let query: RunQuery = try Self.query(visit)
        let result: RunClient.Findings = try await client.list(query, of: try visit.identifier("service"))
        let exact: [RunSummary] = result.listing.exactMatches
        let exactLinks: [String] = exact.map { RunLocation($0).link() }
        let runs: [RunSummary] = exact + result.listing.runs.filter { !exactLinks.contains(RunLocation($0).link()) }
        let first: String = Self.search(of: visit, at: Self.path)
        var links: [HTML] = query.before == nil ? [] : [.button("Newest", to: first)]
        var whenEmpty: String = Self.emptyText(result)
        if let next = result.listing.next {
            links.append(.button("Older", to: first.with(["before": String(next.startedAt), "before_id": next.id])))
            let time: String = Date(unixMilliseconds: next.startedAt).ISO8601Format()
            whenEmpty = "No run matches back to \(time). Older runs have not been searched yet."
        }
        if !runs.isEmpty, visit.mayChange { links += BulkActionPage.buttons(for: query, of: visit) }
        if let kind = query.kind, visit.mayChange, !result.listing.pausedKinds.contains(kind), query.type != .saga,
            runs.first?.reference.type != .saga
        {
            links.append(PausePage.button(toPause: kind, service: visit["service"]))
        }
        return ConsolePage(
            title: "Runs", subtitle: "Jobs, workflows and sagas, newest first.",
            tools: .button("Totals", to: RunsSection.path), controls: form(visit, result),
            content: """
                \(Self.gaps(result))\(PausePage.card(of: result.listing.pausedKinds, for: visit))
                <section class='card'>\(Self.table(runs, whenEmpty: whenEmpty))
                \(if: !links.isEmpty, "<div class='row'>\(links)</div>")</section>
                """)
    }

    /// Returns a link that keeps the search of a visit.
    static func search(of visit: Visit, at path: String) -> String {
        path.with([
            "q": visit["q"], "kind": visit["kind"], "status": visit["status"], "type": visit["type"],
            "tenant": visit["tenant"], "service": visit["service"],
        ])
    }

    static func query(_ visit: Visit) throws -> RunQuery {
        var query = RunQuery(limit: pageSize)
        if try visit.identifier("q") != nil, !visit.trimmed("q").isEmpty { query.text = visit.trimmed("q") }
        query.kind = try visit.identifier("kind")
        query.type = try visit.choice("type")
        query.tenant = try visit.identifier("tenant")
        query.isUnfinishedOnly = visit["status"] == unfinished
        if !query.isUnfinishedOnly { query.status = try visit.choice("status") }
        if let time = try visit.moment("before") {
            query.before = RunPosition(startedAt: time.unixMilliseconds, id: try visit.identifier("before_id") ?? "")
        }
        return query
    }

    private func form(_ visit: Visit, _ result: RunClient.Findings) -> HTML {
        func select(_ label: String, _ name: String, _ values: [String]) -> HTML {
            let options: [(value: String, text: String)] = values.prefix(HTML.maximumRows).map { ($0, $0) }
            return .select(label, name: name, [("", "all")] + options, chosen: visit[name])
        }
        let statuses: [String] = RunStatus.ofRuns.map(\.rawValue)
        let fields: [HTML] = [
            .input("ID, or a part of it", name: "q", value: visit["q"]), select("Kind", "kind", result.listing.kinds),
            select("Status", "status", [Self.unfinished] + statuses),
            select("Type", "type", RunType.allCases.map(\.rawValue)),
            .input("Tenant", name: "tenant", value: visit["tenant"]), select("Service", "service", result.services),
        ]
        return """
            <form class='card row query' role='search' action='\(Self.path)'>\(fields)<button class='primary'>Search</button></form>
            """
    }

    private static func gaps(_ result: RunClient.Findings) -> [HTML] { result.gaps.map { .notice($0, .bad) } }

    private static func emptyText(_ result: RunClient.Findings) -> String {
        if !result.gaps.isEmpty { return "No run was found among those that can be read." }
        return result.services.isEmpty ? "No component has announced jobs, workflows or sagas." : "No run matches."
    }

    private static func table(_ runs: [RunSummary], whenEmpty: String) -> HTML {
        .table(["ID", "Kind", "Service", "Status", "Start time", "Duration"], runs, whenEmpty: whenEmpty) { run in
            let location = RunLocation(run)
            let detail: String = [run.step, run.error?.headline(160)].compactMap(\.self).joined(separator: ": ")
            let seconds: Double? = run.endedAt.map { max(0, Double($0) - Double(run.startedAt)) / 1e3 }
            let next: HTML = run.nextAt.map { " <small>next at \(HTML.instant($0))</small>" } ?? ""
            let link: HTML = .link(run.reference.id.shortened(to: 120), to: location.link())
            return [
                "<code\(if: run.reference.id.count > maxUnwrappedIDLength, " class='long'")>\(link)</code>",
                "<b>\(run.kind)</b> <small>\(run.reference.type.rawValue)</small>", "\(location.source.name)",
                "\(run.status.badge)<small class='long'>\(detail)</small>\(next)",
                .instant(run.startedAt), .number(Figures.duration(seconds: seconds)),
            ]
        }
    }
}
