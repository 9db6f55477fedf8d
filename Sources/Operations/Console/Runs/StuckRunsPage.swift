import ApusJSON
import ApusTransactions
import Foundation

/// The form with which an operator retries or cancels all stuck runs of a search.
struct StuckRunsPage: Sendable {
    private static let path: String = RunListPage.path + "/action"
    /// No action starts later than this after the submission, so that the page does not time out.
    private static let maxDuration: Duration = .seconds(4)

    let client: RunClient
    let log: RunActionLog

    static func buttons(for visit: Visit) -> [HTML] {
        [RunAction.Kind.retry, .cancel].map { .button(label(of: $0), to: link(to: $0, for: visit)) }
    }

    private static func label(of action: RunAction.Kind) -> String { action == .retry ? "Retry all" : "Cancel all" }

    private static func link(to action: RunAction.Kind, for visit: Visit) -> String {
        path.with([
            "action": action.rawValue, "q": visit["q"], "name": visit["name"], "kind": visit["kind"],
            "service": visit["service"],
        ])
    }

    func addRoutes(to routes: PageRoutes) {
        routes.addForm(at: Self.path, page: { try form($0, nonce: $1) }, submit: { .page(try await perform($0)) })
    }

    private static func action(of visit: Visit) throws -> RunAction.Kind {
        guard let action: RunAction.Kind = try visit.choice("action"), action == .retry || action == .cancel else {
            throw Problem.badRequest("The action must be retry or cancel.")
        }
        return action
    }

    /// Returns the form again, below the outcomes.
    private func perform(_ visit: Visit) async throws -> ConsolePage {
        let end: ContinuousClock.Instant = .now + Self.maxDuration
        let action = RunAction(try Self.action(of: visit))
        guard !visit.trimmed("reason").isEmpty else { throw Problem.unprocessable("Give a reason.") }
        var query: RunQuery = try RunListPage.query(visit)
        query.status = .stuck
        var count: Int = 0
        var problems: Set<String> = []
        repeat {
            let found: RunClient.Findings = try await client.list(query, of: try visit.identifier("service"))
            problems.formUnion(found.gaps)
            query.before = found.listing.next
            for (index, run) in found.listing.runs.enumerated() {
                // Runs of different databases can have the same position.
                if index > 0, found.listing.runs[index - 1].position != run.position, ContinuousClock.now >= end {
                    query.before = found.listing.runs[index - 1].position
                    break
                }
                let location = RunLocation(run)
                var request: RunRequest = RunActionPage.request(action, at: location, from: visit)
                request.requiresStuck = true
                do {
                    try await client.perform(request, at: location.source)
                    count += 1
                    try await log.add(request, at: location)
                } catch let problem as Problem where problem.status < 500 {
                    problems.insert(problem.detail ?? problem.title)
                }
            }
        } while query.before != nil && ContinuousClock.now < end
        let rest: String = query.before == nil ? "" : " More may be left: submit the form again to continue."
        let summary: HTML = .notice("Runs \(action.kind.pastTense): \(count).\(rest)", rest.isEmpty ? .good : .warning)
        let details: [HTML] = problems.sorted().prefix(HTML.maximumRows).map { .notice($0, .bad) }
        var page: ConsolePage = try form(visit, nonce: UUID().uuidString, before: query.before)
        page.content = "\(summary)\(details)\(page.content)"
        return page
    }

    private func form(_ visit: Visit, nonce: String, before: RunPosition? = nil) throws -> ConsolePage {
        let action: RunAction.Kind = try Self.action(of: visit)
        let filters: [String] = ["service", "kind", "name", "q"].filter { !visit[$0].isEmpty }.map {
            "\($0 == "q" ? "ID" : $0) \(visit[$0])"
        }
        let scope: String = filters.isEmpty ? "" : " with the \(filters.joined(separator: ", "))"
        let effects: [String] = RunKind.allCases.map { "For a \($0): \(RunActionPage.effect(of: action, on: $0))" }
        let remarks: [HTML] = (action == .retry ? ["Each run is resumed."] : effects).map { .remark($0, .plain) }
        let position: [HTML] =
            before.map { [.hidden("before", String($0.startedAt)), .hidden("before_id", $0.id)] } ?? []
        return ConsolePage(
            title: Self.label(of: action), subtitle: "All stuck and parked runs\(scope).",
            tools: .button("Stuck runs", to: RunListPage.path.with(["status": RunStatus.stuck.rawValue])),
            content: """
                <section class='card'>\(remarks)
                <form class='row' method='post' action='\(Self.link(to: action, for: visit))'>\(HTML.hidden("nonce", nonce))\(position)
                \(HTML.input("Reason", name: "reason", value: visit["reason"], "required maxlength='500'"))
                <button class='primary'>\(Self.label(of: action))</button></form>
                \(HTML.remark("It is recorded with your name: \(visit.author).", .plain))</section>
                """)
    }
}
