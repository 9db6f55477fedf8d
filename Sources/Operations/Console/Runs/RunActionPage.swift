import ApusCoordination
import ApusJSON
import ApusTransactions
import Crypto
import Foundation

/// The form with which an operator retries, resolves, signals or cancels a run.
struct RunActionPage: Sendable {
    private static let path: String = RunPage.path + "/action"

    let client: RunClient
    let log: RunActionLog

    static func link(to action: RunAction, at location: RunLocation) -> String {
        location.link(path).with(["action": action.kind.rawValue, "step": action.step ?? ""])
    }

    func addRoutes(to routes: PageRoutes) {
        routes.addForm(at: Self.path, page: { try form($0, nonce: $1) }, submit: { .redirect(try await perform($0)) })
    }

    /// Returns the link to the run.
    private func perform(_ visit: Visit) async throws -> String {
        let location = try RunLocation(visit)
        let action: RunAction = try Self.action(of: visit)
        guard !visit.trimmed("reason").isEmpty else { throw Problem.unprocessable("Give a reason.") }
        let request: RunRequest = Self.request(action, at: location, from: visit)
        try await client.perform(request, at: location.source)
        do {
            try await log.add(request, at: location)
        } catch let error as CoordinationError {
            throw Problem.badGateway(
                "The run was \(action.kind.pastTense), but that is not listed under Changes: \(error.message). "
                    + "Submit this form again to list it.")
        }
        return location.link().with(["done": action.kind.rawValue])
    }

    static func request(_ action: RunAction, at location: RunLocation, from visit: Visit) -> RunRequest {
        let reason: String = visit.trimmed("reason")
        // Resubmitting the same form gives the same ID, and an edited form gives a new one.
        let fields: [String] = [visit["nonce"], link(to: action, at: location), visit["payload"], reason, visit.author]
        let digest = Gate.digest(fields.map(\.percentEncoded).joined(separator: " "))
        return RunRequest(
            requestID: digest.prefix(16).map { String(format: "%02x", $0) }.joined(), run: location.run, action: action,
            payload: visit["payload"], by: visit.author, reason: reason)
    }

    private static func action(of visit: Visit) throws -> RunAction {
        guard let kind: RunAction.Kind = try visit.choice("action") else {
            throw Problem.badRequest("The action is missing.")
        }
        return RunAction(kind, step: kind == .resolve || kind == .signal ? try visit.identifier("step") : nil)
    }

    private func form(_ visit: Visit, nonce: String) throws -> ConsolePage {
        let location = try RunLocation(visit)
        let action: RunAction = try Self.action(of: visit)
        let payload: HTML = .input("Payload, as JSON", name: "payload", value: visit["payload"], "required")
        return ConsolePage(
            title: action.label, subtitle: "The \(location.title) in the service \(location.source.name).",
            tools: .button("Back to the run", to: location.link()),
            content: """
                <section class='card'>\(HTML.remark(Self.effect(of: action.kind, on: location.run.kind), .plain))
                <form class='row' method='post' action='\(Self.link(to: action, at: location))'>\
                \(HTML.hidden("nonce", nonce))
                \(if: action.kind == .signal, payload)
                \(HTML.input("Reason", name: "reason", value: visit["reason"], "required maxlength='500'"))
                <button class='primary'>\(action.label)</button></form>
                \(HTML.remark("It is recorded with your name: \(visit.author).", .plain))</section>
                """)
    }

    static func effect(of action: RunAction.Kind, on kind: RunKind) -> String {
        switch (action, kind) {
        case (.retry, _): "The next attempt starts now instead of after its backoff. A stuck run is resumed."
        case (.resolve, _):
            "The step counts as done and is not attempted again. Do its work by hand first: this cannot be undone."
        case (.signal, _): "The run receives the signal as if the application had sent it."
        case (.cancel, .saga): "The saga stops, and every step that may have taken effect is compensated."
        case (.cancel, .workflow):
            "The run ends immediately. None of its code runs, so nothing is undone, and its children continue."
        }
    }
}

extension PageRoutes {
    /// Adds a form for those who may make changes. After a failure it keeps its nonce, so that it can be repeated.
    func addForm(
        at path: String, page: @escaping @Sendable (Visit, _ nonce: String) throws -> ConsolePage,
        submit: @escaping @Sendable (Visit) async throws -> Outcome
    ) {
        self.get(path) { visit in
            guard visit.mayChange else {
                throw Problem.forbidden("Changes require permission to edit in the namespace \(Gate.namespace).")
            }
            return try page(visit, UUID().uuidString)
        }
        self.post(path) { visit in
            let form: ConsolePage = try page(visit, visit["nonce"])
            do {
                return try await submit(visit)
            } catch {
                return .page(try PageFailure(error).shown(on: form))
            }
        }
    }
}

extension RunAction {
    var label: String {
        switch kind {
        case .retry: "Retry now"
        case .resolve: "Resolve \(step ?? "")"
        case .signal: "Send \(step ?? "")"
        case .cancel: "Cancel the run"
        }
    }
}
