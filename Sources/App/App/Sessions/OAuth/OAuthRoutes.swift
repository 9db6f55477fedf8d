import ApusPrimitives
import ApusSecurity
import ApusText
import HTTPTypes
import NIOCore

/// The HTTP endpoints of an OAuth 2.1 authorization server, whose grants are sessions of a `SessionIssuer`.
public struct OAuthRoutes: Sendable {
    private typealias Path = AuthorizationServer.Path

    private static let formType: String = "application/x-www-form-urlencoded"
    private static let fetchSite: HTTPField.Name = HTTPField.Name("Sec-Fetch-Site")!

    private let sessions: SessionIssuer
    private let publicURL: PublicURL
    private let scopes: [String]
    private let page: any OAuthLoginPage
    private let authenticate: @Sendable (String, String) async throws -> CredentialVersion
    private let cachedServer: Locked<AuthorizationServer?> = Locked(nil)

    /// Creates the endpoints. Call `add(to:)` to serve them.
    ///
    /// - Parameters:
    ///   - publicURL: the issuer of the tokens.
    ///   - scopes: the scopes that the metadata lists.
    ///   - authenticate: identifies the user, or throws a `Problem` for the page. Limit its attempts with `LoginGuard`.
    public init(
        _ sessions: SessionIssuer, publicURL: PublicURL, scopes: [String], page: any OAuthLoginPage,
        authenticate: @escaping @Sendable (_ account: String, _ password: String) async throws -> CredentialVersion
    ) {
        self.sessions = sessions
        self.publicURL = publicURL
        self.scopes = scopes
        self.page = page
        self.authenticate = authenticate
    }

    /// Adds the routes for metadata, authorization, tokens, introspection and revocation. `SessionIssuer.addRoutes` serves the keys.
    public func add(to router: some RouterMethods<ServiceContext>) {
        router.get(RouterPath(Path.metadata)) { _, _ in
            let document = try await server().metadata(scopes: scopes)
            return Response(
                status: .ok, headers: [.contentType: "application/json"],
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: document)))
        }
        router.get(RouterPath(Path.authorization)) { request, _ in
            try await forBrowser {
                emptyForm(try await $0.authorizationRequest(OAuthForm((request.uri.query ?? "").utf8)))
            }
        }
        router.post(RouterPath(Path.authorization)) { request, _ in
            try await forBrowser { try await decide(request, $0) }
        }
        router.post(RouterPath(Path.token)) { request, _ in
            try await forClient(request) { try .json(try await server().tokens($0, authorization: $1)) }
        }
        router.post(RouterPath(Path.introspection)) { request, _ in
            try await forClient(request) { try .json(try await server().introspect($0, authorization: $1)) }
        }
        router.post(RouterPath(Path.revocation)) { request, _ in
            try await forClient(request) {
                try await server().revoke($0, authorization: $1)
                return Response(status: .ok)
            }
        }
    }

    private func server() async throws -> AuthorizationServer {
        if let server = cachedServer.withLock({ $0 }) { return server }
        let server = sessions.authorizationServer(issuer: try await publicURL.text)
        cachedServer.withLock { $0 = server }
        return server
    }

    /// Handles the posted form. Every consent needs the password and there is no cookie, so a forged post gains nothing.
    private func decide(_ request: Request, _ server: AuthorizationServer) async throws -> Response {
        let form = try await Self.form(of: request)
        let asked = try await server.authorizationRequest(form)
        // Another site may post a request, but not the user's decision.
        guard request.headers[Self.fetchSite] ?? "same-origin" == "same-origin" else { return emptyForm(asked) }
        if try form.value("decision") == "deny" { return Self.redirect(to: asked.denial) }
        guard let account = try form.value(page.accountField) else { return emptyForm(asked) }
        do {
            let version: CredentialVersion = try await authenticate(account, form.value("password") ?? "")
            return Self.redirect(
                to: try await sessions.issuing(under: version) { try await server.approve(asked, as: version.userID) })
        } catch let problem as Problem {
            return page.form(asked, account: account, after: problem)
        }
    }

    private func emptyForm(_ request: AuthorizationRequest) -> Response { page.form(request, account: "", after: nil) }

    private func forBrowser(_ body: (AuthorizationServer) async throws -> Response) async throws -> Response {
        do {
            return try await body(server())
        } catch let error as OAuthError {
            return error.location.map(Self.redirect) ?? page.rejection(error)
        }
    }

    private func forClient(_ request: Request, _ body: (OAuthForm, [String]) async throws -> Response) async throws
        -> Response
    {
        do {
            return try await body(Self.form(of: request), request.headers[values: .authorization])
        } catch let error as OAuthError {
            var response = try Response.json(error, status: .init(code: error.status))
            if error.status == 401 {
                response.headers[.wwwAuthenticate] = #"Basic realm="\#(sessions.settings.audience)""#
            }
            return response
        }
    }

    private static func form(of request: Request) async throws -> OAuthForm {
        guard request.headers[.contentType]?.prefix(while: { $0 != ";" }).trimmed.lowercased() == formType else {
            throw OAuthError(.invalidRequest, "Content-Type must be \(formType).")
        }
        do {
            return try OAuthForm(await request.body.collect(upTo: OAuthForm.maxBytes).readableBytesView)
        } catch is NIOTooManyBytesError {
            throw OAuthError(.invalidRequest, "The body is longer than \(OAuthForm.maxBytes) bytes.")
        }
    }

    /// With 307 the browser would post the password to the client.
    private static func redirect(to location: String) -> Response {
        Response(status: .seeOther, headers: [.location: location, .cacheControl: "no-store"])
    }
}
