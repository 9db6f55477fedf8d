import ApusJSON
import ApusTransactions

/// The form with which an operator pauses or unpauses a kind of job or workflow.
struct PausePage: Sendable {
    private enum Action: String {
        case pause, unpause

        var label: String { self == .pause ? "Pause" : "Unpause" }
    }

    private static let path: String = RunsSection.path + "/pause"

    let client: RunClient
    let log: RunActionLog

    static func button(toPause kind: String, service: String) -> HTML {
        .button("Pause \(kind)", to: link(to: .pause, kind: kind, service: service))
    }

    /// Returns the card that lists the paused kinds; nothing if there are none.
    static func card(of kinds: [String], for visit: Visit) -> HTML {
        guard !kinds.isEmpty else { return "" }
        let rows: [HTML] = kinds.prefix(HTML.maximumRows).map { kind in
            let button: HTML = .button("Unpause \(kind)", to: link(to: .unpause, kind: kind, service: visit["service"]))
            return
                "<div class='row'>\(HTML.badge("paused", .warning))<b class='long'>\(kind)</b>\(if: visit.mayChange, button)</div>"
        }
        return .card("Paused kinds", "\(rows)")
    }

    private static func link(to action: Action, kind: String, service: String) -> String {
        path.with(["action": action.rawValue, "kind": kind, "service": service])
    }

    func addRoutes(to routes: PageRoutes) {
        routes.addForm(
            at: Self.path, page: { try Self.form($0, nonce: $1) }, submit: { .redirect(try await perform($0)) })
    }

    private static func subject(of visit: Visit) throws -> (action: Action, kind: String) {
        guard let action: Action = try visit.choice("action"), let kind = try visit.identifier("kind") else {
            throw Problem.badRequest("The action or the kind is missing.")
        }
        return (action, kind)
    }

    /// Returns the link to the runs of the kind.
    private func perform(_ visit: Visit) async throws -> String {
        let (action, kind) = try Self.subject(of: visit)
        let reason: String = visit.trimmed("reason")
        guard (1...500).contains(reason.count) else {
            throw Problem.unprocessable("Give a reason of up to 500 characters.")
        }
        let service: String? = try visit.identifier("service")
        try await client.perform(RunPauseRequest(kind: kind, isPaused: action == .pause, by: visit.author), in: service)
        try await log.add(
            action.rawValue, on: [service, kind].compactMap(\.self).joined(separator: " "),
            id: visit.requestID(for: Self.link(to: action, kind: kind, service: visit["service"])), by: visit.author,
            reason: reason)
        return RunListPage.path.with(["kind": kind, "service": visit["service"]])
    }

    private static func form(_ visit: Visit, nonce: String) throws -> ConsolePage {
        let (action, kind) = try subject(of: visit)
        let effect: String =
            action == .pause
            ? "Running attempts finish, and no further ones start. New runs are still accepted, and queue."
            : "The runs that are due start again, within the limits of their kind."
        let scope: String = visit["service"].isEmpty ? "every service" : "the service \(visit["service"])"
        return ConsolePage(
            title: "\(action.label) \(kind)", subtitle: "It applies to all partitions of \(scope).",
            tools: .button("Back to the runs", to: RunListPage.search(of: visit, at: RunListPage.path)),
            content: """
                <section class='card'>\(HTML.remark(effect, .plain))
                <form class='row' method='post' action='\(link(to: action, kind: kind, service: visit["service"]))'>\
                \(HTML.hidden("nonce", nonce))
                \(HTML.input("Reason", name: "reason", value: visit["reason"], "required maxlength='500'"))
                <button class='primary'>\(action.label)</button></form>
                \(HTML.remark("It is recorded with your name: \(visit.author).", .plain))</section>
                """)
    }
}
