import ApusApp
import ApusHosting
import ApusPrimitives
import ApusRPC
import ApusSecurity
import ApusText
import HTTPTypes
import Hummingbird
import NIOCore

/// The authorization server over HTTP.
struct OAuthRoutes: Sendable {
    private typealias Path = AuthorizationServer.Path

    private static let formType = "application/x-www-form-urlencoded"
    private static let fetchSite = HTTPField.Name("Sec-Fetch-Site")!

    let service: AuthService
    let page: LoginPage
    let publicURL: PublicURL
    private let made = Locked<AuthorizationServer?>(nil)

    func add(to router: Router<ServiceContext>) {
        router.get(RouterPath(Path.metadata)) { _, _ in
            let document = try await server().metadata(scopes: ShopScope.allCases.map(\.rawValue))
            return Response(
                status: .ok, headers: [.contentType: "application/json"],
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: document)))
        }
        router.get(RouterPath(Path.authorization)) { request, _ in
            try await forBrowser {
                page.form(try await $0.authorizationRequest(OAuthForm((request.uri.query ?? "").utf8)))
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
        if let server = made.withLock({ $0 }) { return server }
        let server = service.authorizationServer(issuer: try await publicURL.text)
        made.withLock { $0 = server }
        return server
    }

    /// The page sets no cookie: every consent takes the password, so a forged post has no authority to borrow.
    private func decide(_ request: Request, _ server: AuthorizationServer) async throws -> Response {
        let form = try await Self.form(of: request)
        let asked = try await server.authorizationRequest(form)
        // Another site may post a request, but not the answer to it.
        guard request.headers[Self.fetchSite] ?? "same-origin" == "same-origin" else { return page.form(asked) }
        if try form.value("decision") == "deny" { return Self.redirect(to: asked.denial) }
        guard let email = try form.value("email") else { return page.form(asked) }
        do {
            let user = try await service.authenticate(.init(email: email, password: try form.value("password") ?? ""))
            return Self.redirect(to: try await server.approve(asked, as: user))
        } catch let problem as Problem {
            return page.form(asked, email: email, after: problem)
        }
    }

    private func forBrowser(_ body: (AuthorizationServer) async throws -> Response) async throws -> Response {
        do {
            return try await body(server())
        } catch let error as OAuthError {
            return error.location.map(Self.redirect) ?? page.refusal(error)
        }
    }

    private func forClient(_ request: Request, _ body: (OAuthForm, [String]) async throws -> Response) async throws
        -> Response
    {
        do {
            return try await body(Self.form(of: request), request.headers[values: .authorization])
        } catch let error as OAuthError {
            var response = try Response.json(error, status: .init(code: error.status))
            if error.status == 401 { response.headers[.wwwAuthenticate] = #"Basic realm="shop""# }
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
