import ApusJSON
import ApusTransactions
import Foundation

/// The form with which an operator applies an action to all runs of a search.
///
/// A submission works for a limited time. The page that it returns has the position, and its script submits it again.
struct BulkActionPage: Sendable {
    /// How far an action has come. The sources are worked off in their order, each from its newest run to its oldest.
    private struct Progress {
        var count: Int = 0
        var rejected: Int = 0
        /// The source at which to continue; nil for the first.
        var source: RunClient.Source?
        var before: RunPosition?
    }

    private static let path: String = RunListPage.path + "/action"
    /// No batch starts later than this after the submission, so that the page does not time out.
    private static let maxDuration: Duration = .seconds(4)
    private static let maxShownRejections: Int = 20

    let client: RunClient
    let log: RunActionLog

    /// Returns the buttons of the actions that runs with the status of a search can take.
    static func buttons(for query: RunQuery, of visit: Visit) -> [HTML] {
        let actions: [RunAction.Kind] =
            switch query.status {
            case .parked, .retrying, .overdue: [.retry, .cancel]
            case .failed: [.resume]
            case .running, .waiting: [.cancel]
            case nil: query.isUnfinishedOnly ? [.cancel] : []
            default: []
            }
        return actions.map { .button(label(of: $0), to: link(to: $0, for: visit)) }
    }

    private static func label(of action: RunAction.Kind) -> String { "\(action.rawValue.capitalized) all" }

    private static func link(to action: RunAction.Kind, for visit: Visit) -> String {
        RunListPage.search(of: visit, at: path.with(["action": action.rawValue]))
    }

    func addRoutes(to routes: PageRoutes) {
        routes.addForm(
            at: Self.path, page: { try Self.form($0, nonce: $1, from: Self.progress(of: $0)) },
            submit: { .page(try await perform($0)) })
    }

    private static func action(of visit: Visit) throws -> RunAction {
        guard let kind: RunAction.Kind = try visit.choice("action"), [.retry, .resume, .cancel].contains(kind) else {
            throw Problem.badRequest("The action must be retry, resume or cancel.")
        }
        return RunAction(kind, step: kind == .resume ? try visit.identifier("step") : nil)
    }

    private static func progress(of visit: Visit) throws -> Progress {
        guard let service = try visit.identifier("at_service") else { return Progress() }
        let partition: Int? = try visit.optional("at_partition").map { _ in try visit.number("at_partition") }
        return try Progress(
            count: visit.number("count"), rejected: visit.number("rejected"),
            source: RunClient.Source(service: service, partition: partition), before: RunListPage.query(visit).before)
    }

    private func perform(_ visit: Visit) async throws -> ConsolePage {
        let end: ContinuousClock.Instant = .now + Self.maxDuration
        let action: RunAction = try Self.action(of: visit)
        guard !visit.trimmed("reason").isEmpty else { throw Problem.unprocessable("Give a reason.") }
        var batch = RunBatch(
            requestID: visit.requestID(for: Self.link(to: action.kind, for: visit).with(["step": action.step ?? ""])),
            query: try RunListPage.query(visit).narrowed(for: action), action: action, by: visit.author,
            reason: visit.trimmed("reason"))
        var progress: Progress = try Self.progress(of: visit)
        let reach: RunClient.Reach = try await client.reach(try visit.identifier("service"))
        var rejections: [String] = []
        var isLogged: Bool = false
        var isDone: Bool = true
        sources: for (source, token) in reach.sources where progress.source.map({ source >= $0 }) ?? true {
            if source != progress.source { progress.before = nil }
            progress.source = source
            repeat {
                guard ContinuousClock.now < end else {
                    isDone = false
                    break sources
                }
                batch.query.before = progress.before
                let outcome: RunBatch.Outcome = try await client.perform(batch, at: source, token: token)
                progress.count += outcome.count
                progress.rejected += outcome.rejections.count
                progress.before = outcome.next
                rejections += outcome.rejections.prefix(Self.maxShownRejections - rejections.count)
                guard outcome.count > 0, !isLogged else { continue }
                try await log.add(
                    action.kind.rawValue, on: try Self.scope(of: visit), id: batch.requestID, by: batch.by,
                    reason: batch.reason)
                isLogged = true
            } while progress.before != nil
        }
        var page: ConsolePage = try Self.form(visit, nonce: visit["nonce"], from: progress)
        let rejected: String = progress.rejected == 0 ? "" : " Rejected: \(progress.rejected)."
        let summary: HTML = .notice(
            "Runs \(action.kind.pastTense): \(progress.count).\(rejected)\(isDone ? "" : " More are left.")",
            isDone && rejected.isEmpty && reach.gaps.isEmpty ? .good : .warning)
        let details: [HTML] = (reach.gaps + rejections).map { .notice($0, .bad) }
        let rest: HTML = "\(page.content)<script type='module' src='/continue.js'></script>"
        page.content = "\(summary)\(details)\(if: !isDone, rest)"
        return page
    }

    /// Describes the runs of the search, as in "all parked runs with the kind mail".
    private static func scope(of visit: Visit) throws -> String {
        let query: RunQuery = try RunListPage.query(visit).narrowed(for: action(of: visit))
        let filters: [String] = ["service", "type", "kind", "tenant", "q"].filter { !visit[$0].isEmpty }.map {
            "\($0 == "q" ? "ID" : $0) \(visit[$0])"
        }
        let scope: String = filters.isEmpty ? "" : " with the \(filters.joined(separator: ", "))"
        return "all \(query.status?.rawValue ?? RunListPage.unfinished) runs\(scope)"
    }

    private static func form(_ visit: Visit, nonce: String, from progress: Progress) throws -> ConsolePage {
        let action: RunAction = try action(of: visit)
        let effects: [String] =
            action.kind == .cancel
            ? RunType.allCases.map { "For a \($0): \(RunActionPage.effect(of: .cancel, on: $0))" }
            : ["The runs become due, and queue within the limits of their kinds."]
        var fields: [HTML] = [.hidden("nonce", nonce)]
        if action.kind == .resume { fields.append(RunActionPage.stepInput(visit)) }
        if let source = progress.source {
            fields += [
                .hidden("at_service", source.service), .hidden("at_partition", source.partition.map(String.init) ?? ""),
                .hidden("count", String(progress.count)), .hidden("rejected", String(progress.rejected)),
            ]
        }
        if let before = progress.before {
            fields += [.hidden("before", String(before.startedAt)), .hidden("before_id", before.id)]
        }
        return ConsolePage(
            title: label(of: action.kind), subtitle: "It applies to \(try scope(of: visit)).",
            tools: .button("Back to the runs", to: RunListPage.search(of: visit, at: RunListPage.path)),
            content: """
                <section class='card'>\(effects.map { HTML.remark($0, .plain) })
                <form id='bulk' class='row' method='post' action='\(link(to: action.kind, for: visit))'>\(fields)
                \(HTML.input("Reason", name: "reason", value: visit["reason"], "required maxlength='500'"))
                <button class='primary'>\(progress.source == nil ? label(of: action.kind) : "Continue")</button></form>
                \(HTML.remark("It is recorded with your name: \(visit.author).", .plain))</section>
                """)
    }
}
