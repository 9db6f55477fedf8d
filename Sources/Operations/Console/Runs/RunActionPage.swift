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

    private static func request(_ action: RunAction, at location: RunLocation, from visit: Visit) -> RunRequest {
        RunRequest(
            requestID: visit.requestID(for: link(to: action, at: location)), run: location.run, action: action,
            payload: visit["payload"], by: visit.author, reason: visit.trimmed("reason"))
    }

    private static func action(of visit: Visit) throws -> RunAction {
        guard let kind: RunAction.Kind = try visit.choice("action") else {
            throw Problem.badRequest("The action is missing.")
        }
        return RunAction(kind, step: kind == .retry || kind == .cancel ? nil : try visit.identifier("step"))
    }

    private func form(_ visit: Visit, nonce: String) throws -> ConsolePage {
        let location = try RunLocation(visit)
        let action: RunAction = try Self.action(of: visit)
        let isResume: Bool = action.kind == .resume
        let payload: HTML = .input("Payload, as JSON", name: "payload", value: visit["payload"], "required")
        return ConsolePage(
            title: action.label, subtitle: "The \(location.title) in the service \(location.source.name).",
            tools: .button("Back to the run", to: location.link()),
            content: """
                <section class='card'>\(HTML.remark(Self.effect(of: action.kind, on: location.run.type), .plain))
                <form class='row' method='post' action='\(Self.link(to: isResume ? RunAction(.resume) : action, at: location))'>\
                \(HTML.hidden("nonce", nonce))
                \(if: action.kind == .signal, payload)\(if: isResume, Self.stepInput(visit))
                \(HTML.input("Reason", name: "reason", value: visit["reason"], "required maxlength='500'"))
                <button class='primary'>\(action.label)</button></form>
                \(HTML.remark("It is recorded with your name: \(visit.author).", .plain))</section>
                """)
    }

    static func stepInput(_ visit: Visit) -> HTML {
        .input("From the step, if not the one that failed", name: "step", value: visit["step"])
    }

    static func effect(of action: RunAction.Kind, on type: RunType) -> String {
        switch (action, type) {
        case (.retry, _): "The next attempt starts now instead of after its backoff. A parked run gets new attempts."
        case (.resume, _): "The step that failed runs again. If you name an earlier one, all steps from there on do."
        case (.resolve, _):
            "The step counts as done and is not attempted again. Do its work by hand first: this cannot be undone."
        case (.signal, _): "The run receives the signal as if the application had sent it."
        case (.cancel, .saga): "The saga stops, and every step that may have taken effect is compensated."
        case (.cancel, .job): "The job ends, and an attempt that is running is cancelled."
        case (.cancel, .workflow):
            "The run and its children clean up and end. A run that cannot be replayed ends without its code."
        }
    }
}

extension Visit {
    /// Returns the idempotency key of a form. Resubmitting the same form gives the same one, and an edited form a new one.
    func requestID(for target: String) -> String {
        let fields: [String] = [self["nonce"], target, self["payload"], trimmed("reason"), author]
        let digest = Gate.digest(fields.map(\.percentEncoded).joined(separator: " "))
        return digest.prefix(16).map { String(format: "%02x", $0) }.joined()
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
        case .resume: "Resume the run"
        case .resolve: "Resolve \(step ?? "")"
        case .signal: "Send \(step ?? "")"
        case .cancel: "Cancel the run"
        }
    }
}
