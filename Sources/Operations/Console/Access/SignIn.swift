import ApusHosting
import ApusJSON
import Foundation
import HTTPTypes

/// Keeps the user's token in a cookie. Any console that knows the token accepts it, and revoking it ends the session.
struct SignIn {
    static let path = "/sign-in"
    static let signOutPath = "/sign-out"
    static let cookieName = "apus-console"

    let gate: Gate

    static func control(for principal: Principal) -> HTML {
        guard let holder = principal.holder else { return "" }
        return "<form method='post' action='\(signOutPath)'><span>\(holder)</span> <button>Sign out</button></form>"
    }

    func addRoutes(to routes: PageRoutes) {
        // The redirect takes the token of a link out of the address bar. Hosts never log a query.
        routes.on(.get, Self.path) { $0["token"].isEmpty ? .page(page(next: $0["next"])) : try signIn($0) }
        routes.post(Self.path) { try signIn($0) }
        routes.post(Self.signOutPath) { _ in
            .redirect("/", cookie: CookieHeader.removing(Self.cookieName, isSecure: false))
        }
    }

    private func signIn(_ visit: Visit) throws -> PageRoutes.Outcome {
        let token = visit.trimmed("token")
        let principal = gate.principal(token: token, at: visit.address)
        try principal.checkLockout()
        guard let holder = principal.holder else { return try rejection("This token is unknown.", visit) }
        guard principal.isAdmitted else {
            return try rejection("\(holder) has no grant in the namespace \(Gate.namespace).", visit)
        }
        let session = Gate.session(token: token, name: visit.trimmed("name"))
        let cookie: String = CookieHeader.setting(Self.cookieName, session, isSecure: visit.isHTTPS)
        return .redirect(safe(visit["next"]), cookie: cookie)
    }

    private func safe(_ next: String) -> String { SameOrigin.path(next) ?? "/" }

    private func rejection(_ reason: String, _ visit: Visit) throws -> PageRoutes.Outcome {
        .page(try PageFailure(Problem.forbidden(reason)).shown(on: page(next: visit["next"])))
    }

    func page(next: String) -> ConsolePage {
        let why: HTML =
            gate.hasOwnToken
            ? "This console requires a token. Open the link that it printed when it started, or ask its administrator."
            : "This console requires a token from <code>apus ctl config grant NAME edit,publish -n console</code>."
        let name = HTML.input(
            "Your name, for the list of changes", name: "name", "maxlength='\(Gate.maximumNameLength)'")
        return ConsolePage(
            title: "Sign in", subtitle: why,
            content: """
                <section class='card'><form class='row' method='post' action='\(Self.path)'>\(HTML.hidden("next", safe(next)))
                \(if: gate.hasOwnToken, name)
                <label>Token<input name='token' type='password' autocomplete='current-password' required></label>
                <button class='primary'>Continue</button></form></section>
                """)
    }
}

extension ConsoleServer {
    /// Returns a link that signs a browser in to the console at `url`.
    package static func signInLink(_ url: String, token: String) -> String {
        "\(url)\(SignIn.path)?token=\(token.percentEncoded)"
    }

    /// Returns `signInLink`, or nil unless the standard output is a terminal: any other output may end up in a log.
    package static func signInLinkForTerminal(_ url: String, token: String?) -> String? {
        guard let token, isatty(STDOUT_FILENO) == 1 else { return nil }
        return signInLink(url, token: token)
    }
}
