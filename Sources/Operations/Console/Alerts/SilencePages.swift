import ApusAlerting
import ApusJSON
import ApusPromQL
import Foundation

struct SilencePages: Sendable {
    static let path = AlertsSection.path + "/silences"
    private static let endPath = path + "/end"

    let alerts: AlertService

    static func ending(_ silence: Silence) -> AuditEntry.Undo? {
        guard silence.state(at: Date().unixMilliseconds) != .expired else { return nil }
        return AuditEntry.Undo(target: endPath.with(["id": silence.id]), label: "End")
    }

    func addRoutes(to routes: PageRoutes) {
        routes.get(Self.path) { page($0) }
        routes.post(Self.path) { visit in try await change(visit) { try await add(visit) } }
        routes.post(Self.endPath) { visit in
            try await change(visit) { try await alerts.expireSilence(visit["id"], by: visit.author) }
        }
    }

    private func change(_ visit: Visit, _ body: () async throws -> Void) async throws -> PageRoutes.Outcome {
        do {
            try await body()
            return .redirect(Self.path)
        } catch {
            return .page(try PageFailure(error).shown(on: page(visit)))
        }
    }

    private func add(_ visit: Visit) async throws {
        guard let length = PrometheusDuration.milliseconds(visit.trimmed("length")), length > 0 else {
            throw Problem.unprocessable("Enter a duration such as 30m, 2h or 1d.")
        }
        try await alerts.addSilence(
            AlertMatchers(parsing: visit["matchers"]), endsAt: Date().unixMilliseconds + length,
            createdBy: visit.author,
            comment: visit.trimmed("comment"))
    }

    private func page(_ visit: Visit) -> ConsolePage {
        let (now, active) = (Date().unixMilliseconds, alerts.alerts)
        let table = HTML.table(
            ["Matchers", "State", "Ends", "Created by", "Comment", ""], alerts.silences, whenEmpty: "No silences."
        ) { silence in
            let state = silence.state(at: now)
            let muted = active.count { $0.silencedBy.contains(silence.id) }
            return [
                "<code class='long'>\(silence.matchers.description)</code>",
                state == .active ? .badge("mutes \(muted) now", .warning) : .badge(state.rawValue),
                .time(unixMilliseconds: silence.endsAt), "\(silence.createdBy)", "\(silence.comment)",
                (visit.mayChange ? Self.ending(silence) : nil)?.form(about: silence.matchers.description) ?? "",
            ]
        }
        let form: HTML = """
            <form class='row query' method='post' action='\(Self.path)'>
            \(HTML.input("Matchers, such as alertname=HighErrorRate, service=order", name: "matchers", value: visit["matchers"], "required"))
            \(HTML.input("Duration", name: "length", value: visit.optional("length") ?? "2h", "required"))
            \(HTML.input("Comment", name: "comment", value: visit["comment"]))<button class='primary'>Silence</button></form>
            """
        return ConsolePage(
            title: "Silences", subtitle: "A silenced alert is still shown here, but sends no notifications.",
            content: "\(if: visit.mayChange, .card("New silence", form))\(HTML.card("Silences", table))")
    }
}

struct SilenceHistory: AuditSource {
    let name = "silences"
    let alerts: AlertService

    func entries() -> [AuditEntry] {
        alerts.silences.flatMap { silence in
            let added = AuditEntry(
                time: Date(unixMilliseconds: silence.startsAt), author: silence.createdBy, action: "silence",
                subject: silence.matchers.description, note: silence.comment, link: SilencePages.path,
                undo: SilencePages.ending(silence))
            guard let author = silence.expiredBy else { return [added] }
            let ended = AuditEntry(
                time: Date(unixMilliseconds: silence.endsAt), author: author, action: "end silence",
                subject: added.subject,
                link: added.link)
            return [added, ended]
        }
    }
}
