import ApusApp
import ApusSecurity
import ApusText
import HTTPTypes
import NIOCore

/// Adds pages and forms to a router, with the session, the CSRF check, the layout and error pages.
struct StoreRoutes {
    enum Access: Sendable {
        case anyone, buyer, merchant
    }

    enum Outcome: Sendable {
        case page(StorePage)
        /// A 303 to a path of the shop. The next page shows the notice once.
        ///
        /// - Parameter afterReset: the query to remember as `StoreRequest.fieldsAfterReset`; empty to forget it.
        case redirect(String, notice: String? = nil, afterReset: String? = nil)
        /// A response that is not a page, such as a download.
        case response(Response)
    }

    typealias Handler = @Sendable (StoreRequest) async throws -> Outcome
    typealias Page = @Sendable (StoreRequest) async throws -> StorePage

    /// It is shorter than the timeout of the public port, whose error page knows nothing of the form or the session.
    private static let timeout: Duration = .seconds(8)
    /// The longest text in a cookie. A proxy responds with 502 if the headers exceed its buffer.
    private static let maxCookieBytes: Int = 1_000
    private static let foreignForm = Problem(
        "form-expired", status: 403,
        detail: "Nothing was changed. Open the form again, and check that cookies are allowed for this shop.")
    private static let formOfEarlierSession = Problem(
        "form-expired", status: 403,
        detail:
            "Nothing was changed, because you have logged in again since you opened this form. Check it, and send it again."
    )

    let app: ComponentContext
    let peers: StorePeers
    let publicURL: PublicURL

    func get(_ path: String, for access: Access, _ show: @escaping Handler) {
        on(.get, path, access, show: show, submit: nil)
    }

    /// Adds a page and the target of its form. If `submit` throws a `Problem`, the page is shown again with the error.
    func form(_ path: String, for access: Access, show: @escaping Handler, submit: @escaping Handler) {
        get(path, for: access, show)
        on(.post, path, access, show: show, submit: submit)
    }

    func form(_ path: String, for access: Access, page: @escaping Page, submit: @escaping Handler) {
        form(path, for: access, show: { .page(try await page($0)) }, submit: submit)
    }

    private func on(
        _ method: HTTPRequest.Method, _ path: String, _ access: Access, show: @escaping Handler, submit: Handler?
    ) {
        app.router.on(RouterPath(path), method: method) { [app, peers, publicURL] http, context -> Response in
            let origin: String = try await publicURL.text
            let cookies = StoreCookies(publicURL: origin)
            // `isOwnForm` also trusts the public URL, which `Request.cookie` does not know.
            let sent: Cookies = http.cookies
            let session: StoreSession? = sent[cookies.session].flatMap { StoreSession(cookie: $0.value) }
            let secret: String? = sent[cookies.csrf].flatMap { $0.value.isEmpty ? nil : $0.value }
            let firstSecret: String = secret ?? Secrets.newToken()
            var request = StoreRequest(
                http: http, context: context, api: StoreClient(session, peers: peers, in: app), publicURL: origin,
                secret: firstSecret)
            let outcome: Outcome = try await Self.outcome(of: &request, access, show: show, submit: submit)
            var response: Response = await Self.response(outcome, to: request, cookies: cookies)
            // A form from another domain arrives without the cookie, and must not replace it.
            if secret == nil && !request.isPost || request.secret != firstSecret {
                response.setCookie(cookies.csrf, request.secret, isSecure: cookies.isSecure)
            }
            if let current = request.api.session, current != session {
                response.setCookie(
                    cookies.session, current.cookie, maxAge: StoreCookies.sessionLifetime, isSecure: cookies.isSecure)
            } else if request.api.session != session {
                response.removeCookie(cookies.session, isSecure: cookies.isSecure)
            }
            response.headers[.cacheControl] = "no-store"
            return response
        }
    }

    private static func outcome(of request: inout StoreRequest, _ access: Access, show: Handler, submit: Handler?)
        async throws -> Outcome
    {
        let deadline = Deadline(after: timeout, from: TimeSource.continuous.now())
        do {
            let body: ByteBuffer = try await request.http.body.collect(upTo: request.context.maxUploadSize)
            try request.read(form: String(buffer: body))
            let held: HeldForm? = access == .anyone ? nil : HeldForm(inLoginOf: request)
            if let held {
                do {
                    try await deadline.run { [request] in try await LoginPages.startSession(request) }
                } catch let problem as Problem {
                    request.problem = problem
                    return .page(LoginPages.page(holding: held, request))
                }
                try held.restore(to: &request)
            }
            try await deadline.run { [request] in
                try await authorize(request, for: access, checksForm: request.isPost && held == nil)
            }
            // The user may have logged in as somebody else, so a form from before a login is only shown again.
            if let submit, held == nil {
                do {
                    guard access == .anyone || request.isOwnForm(bindsSession: true) else { throw formOfEarlierSession }
                    return try await deadline.run { [request] in try await submit(request) }
                } catch let problem as Problem {
                    request.problem = problem
                }
            }
            return try await deadline.run { [request] in try await show(request) }
        } catch is StoreClient.LoginRequiredError {
            request.problem = nil
            if access != .anyone, let held = HeldForm(of: request) {
                return .page(LoginPages.page(holding: held, request))
            }
            return .redirect(LoginPages.url(LoginPages.path, from: request))
        } catch {
            guard error is Problem || error is ResilienceError else { throw error }
            request.problem = nil
            return .page(StorePage(error as? Problem ?? Problem(status: 504), retryAt: request.target))
        }
    }

    private static func authorize(_ request: StoreRequest, for access: Access, checksForm: Bool) async throws {
        guard access == .anyone || request.api.session != nil else { throw StoreClient.LoginRequiredError() }
        if checksForm, !request.isOwnForm(bindsSession: false) { throw foreignForm }
        // This is the only check of the role, because the merchant's methods trust their peers.
        if access == .merchant, try await request.api.user().merchant != true {
            throw Problem.forbidden(
                "This page is for merchants. The operator adds one with “shop merchants add EMAIL”.")
        }
    }

    private static func response(_ outcome: Outcome, to request: StoreRequest, cookies: StoreCookies) async -> Response
    {
        switch outcome {
        case .page(let page):
            let bytes: [UInt8]? = request.http.cookie(cookies.notice).flatMap { Base64URL.decode($0.utf8) }
            let notice: String? = bytes.map { String(decoding: $0, as: UTF8.self) }
            var response: Response = await StoreLayout.response(page, to: request, notice: request.notice ?? notice)
            if notice != nil { response.removeCookie(cookies.notice, isSecure: cookies.isSecure) }
            return response
        case .redirect(let target, let notice, let afterReset):
            var response: Response = .seeOther(SameOrigin.path(target) ?? "/")
            if let notice {
                let text: String = Base64URL.encode(notice.utf8.prefix(maxCookieBytes))
                response.setCookie(cookies.notice, text, maxAge: .seconds(60), isSecure: cookies.isSecure)
            }
            if let afterReset, (1...maxCookieBytes).contains(afterReset.utf8.count) {
                response.setCookie(
                    cookies.reset, Base64URL.encode(afterReset.utf8), maxAge: StoreCookies.resetLifetime,
                    isSecure: cookies.isSecure)
            } else if afterReset != nil {
                response.removeCookie(cookies.reset, isSecure: cookies.isSecure)
            }
            return response
        case .response(let response): return response
        }
    }
}
