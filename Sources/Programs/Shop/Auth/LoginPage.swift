import ApusApp
import ApusSecurity
import HTTPTypes
import NIOCore

/// The page on which a user logs in and lets a client act for them. It has no script, and cannot be framed.
struct LoginPage: OAuthLoginPage {
    let accountField: String = "email"

    func form(_ request: AuthorizationRequest, account: String, after problem: Problem?) -> Response {
        let form = Self.form(request, email: account)
        guard let problem else { return response(200, form) }
        let error = problem.status < 500 ? problem.detail : "Logging in is not possible right now. Try again shortly."
        // A 401 would have to offer HTTP authentication.
        var response = response(problem.status == 401 ? 403 : problem.status, "\(error.map(Self.alert))\(form)")
        response.headers[.retryAfter] = problem.headers["Retry-After"]
        return response
    }

    func rejection(_ error: OAuthError) -> Response {
        response(400, "<p>The application that sent you here made an invalid request.</p>\(Self.alert(error.message))")
    }

    private func response(_ status: Int, _ content: HTML) -> Response {
        let page: HTML = """
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>Log in to the Apus Shop</title>
            <style>\(Self.style)</style>
            <main>
            <h1>Log in to the Apus Shop</h1>
            \(content)
            </main>
            </html>
            """
        return Response(
            status: .init(code: status), headers: Self.headers,
            body: ResponseBody(byteBuffer: ByteBuffer(string: page.text)))
    }

    private static func alert(_ text: String) -> HTML { #"<p role="alert">\#(text)</p>"# }

    private static func form(_ request: AuthorizationRequest, email: String) -> HTML {
        let scopes: [HTML] = request.scopes.map { "<li>\(ShopScope(rawValue: $0)?.explanation ?? "Use “\($0)”")</li>" }
        let fields: [HTML] = request.fields.map { #"<input type="hidden" name="\#($0.name)" value="\#($0.value)">"# }
        return """
            <p><strong>\(request.client.name)</strong> asks for permission to:</p>
            <ul>\(scopes)</ul>
            <form method="post" action="\(AuthorizationServer.Path.authorization)">
            \(fields)
            <label>E-mail address
            <input name="email" value="\(email)" inputmode="email" autocomplete="username" autocapitalize="none" required autofocus></label>
            <label>Password <input name="password" type="password" autocomplete="current-password" required></label>
            <button name="decision" value="allow">Log in and allow</button>
            <button name="decision" value="deny" formnovalidate>Deny</button>
            </form>
            """
    }

    /// The policy has no `form-action`, because browsers would also apply it to the redirect to the client.
    private static let headers: HTTPFields = [
        .contentType: "text/html; charset=utf-8", .cacheControl: "no-store", .xContentTypeOptions: "nosniff",
        .contentSecurityPolicy:
            "default-src 'none'; style-src '\(style.policyHash)'; base-uri 'none'; frame-ancestors 'none'",
        .init("X-Frame-Options")!: "DENY", .init("Referrer-Policy")!: "same-origin",
    ]

    private static let style: HTML = """
        :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif }
        main { max-width: 22rem; margin: 10vh auto; padding: 0 1rem; overflow-wrap: anywhere }
        h1 { font-size: 1.5rem }
        label { display: block; margin: 1rem 0 }
        input, button { font: inherit; padding: .5rem .75rem; border: 1px solid #888; border-radius: .4rem }
        input { box-sizing: border-box; width: 100% }
        button { margin: .5rem .5rem 0 0; cursor: pointer }
        button[value=allow] { background: #1d4ed8; border-color: #1d4ed8; color: #fff }
        [role=alert] { border-left: 4px solid #dc2626; background: #dc262620; padding: .5rem .75rem }
        """
}
