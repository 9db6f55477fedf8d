import ApusSecurity
import HTTPTypes

extension SessionIssuer {
    private struct RefreshRequest: Decodable, Sendable {
        let refreshToken: String

        enum CodingKeys: String, CodingKey { case refreshToken = "refresh_token" }
    }

    private struct LogoutRequest: Decodable, Sendable {
        /// Ends the session of this token too, when it is another one of the same user.
        let refreshToken: String?

        enum CodingKeys: String, CodingKey { case refreshToken = "refresh_token" }
    }

    static func documentRoutes(in app: ComponentContext) {
        let tokens: RouteBody = .json(SessionTokens.self)
        app.document("POST /auth/refresh", as: "refreshSession", request: .json(RefreshRequest.self), response: tokens)
        app.document("POST /auth/logout", as: "endSession", request: .json(LogoutRequest?.self), status: 204)
    }

    /// Adds `POST /auth/refresh`, `POST /auth/logout` and `GET /.well-known/jwks.json`.
    ///
    /// - Parameter verifier: identifies the caller of a logout.
    public func addRoutes(to router: some RouterMethods<ServiceContext>, verifier: TokenVerifier) {
        addRoutes(to: router, logoutsTo: router) { try await verifier.caller(of: $0, needing: nil) }
    }

    func addRoutes(
        to router: some RouterMethods<ServiceContext>, logoutsTo logouts: some RouterMethods<ServiceContext>,
        identify: @escaping @Sendable (Request) async throws -> Caller
    ) {
        router.post("/auth/refresh") { request, context -> Response in
            let body: RefreshRequest = try await request.decodeStrictly(context: context)
            return try .json(try await refresh(body.refreshToken))
        }
        logouts.post("/auth/logout") { request, context -> Response in
            let caller: Caller = try await identify(request)
            let body: LogoutRequest? = try await request.decodeIfPresent(as: LogoutRequest.self, context: context)
            try await logout(caller, refreshToken: body?.refreshToken)
            var response: Response = .noContent
            response.headers[values: .setCookie] = settings.cookies.map { CookieHeader.removing($0) }
            return response
        }
        router.get("/.well-known/jwks.json") { _, _ in
            try Response.json(try await acceptedKeys(), cacheControl: "public, max-age=\(JSONWebKeySet.maxAgeSeconds)")
        }
    }
}
