import ApusApp
import ApusPrimitives

/// Calls the public JSON API for one page request, and renews the access token of its session when that has expired.
///
/// Calls throw the API's `Problem`, or `LoginRequiredError`.
struct StoreClient: Sendable {
    struct LoginRequiredError: Error {}

    /// Shorter than the timeouts of the host and the gateway, whose responses are not pages.
    static let timeout: Duration = .seconds(8)

    let client: ServiceClient
    let auth: Peer
    private let current: Locked<StoreSession?> = Locked(nil)

    /// The session that the response stores in the cookie.
    var session: StoreSession? {
        get { current.withLock { $0 } }
        nonmutating set { current.withLock { $0 = newValue } }
    }

    var userPath: String {
        get throws {
            guard let session else { throw LoginRequiredError() }
            return "/users/\(session.userID)"
        }
    }

    func user() async throws -> UserAPI.UserResponse { try await get(.user, userPath) }

    func cart() async throws -> CartAPI.CartResponse { try await get(.cart, "/cart") }

    func logIn(email: String, password: String) async throws {
        let login: UserAPI.VerifyRequest = .init(email: email, password: password)
        let tokens: SessionTokens = try await send("POST", .auth, "/auth/login", login).decode()
        session = StoreSession(refreshToken: tokens.refreshToken, accessToken: tokens.accessToken)
    }

    func get<Value: Decodable>(_ part: ShopPart, _ path: String) async throws -> Value {
        try await send("GET", part, path).decode()
    }

    @discardableResult
    func send(
        _ method: String, _ part: ShopPart, _ path: String, _ body: (any Encodable)? = nil, key: String? = nil,
        headers: [(name: String, value: String)] = []
    ) async throws -> ServiceResponse {
        var request = ServiceRequest(method, path, headers: headers, idempotencyKey: key, timeout: Self.timeout)
        if let body {
            request.body = try JSONCoding.encode(body)
            request.headers.append(("content-type", "application/json"))
        }
        do {
            var response: ServiceResponse = try await exchange(request, with: part)
            if Self.rejectsToken(response) {
                try await renew()
                response = try await exchange(request, with: part)
            }
            if Self.rejectsToken(response) { throw LoginRequiredError() }
            if let problem = response.problem { throw problem }
            return response
        } catch let problem as Problem {
            throw problem.caused(by: part.rawValue)
        }
    }

    private func exchange(_ request: ServiceRequest, with part: ShopPart) async throws -> ServiceResponse {
        var request: ServiceRequest = request
        var route: PartitionRoute?
        if let session, !Self.isPublic(request.path) {
            request.headers.append(("authorization", "Bearer \(session.accessToken)"))
            if request.path.hasPrefix("/cart") || request.path.hasPrefix("/orders") { route = .key(session.userID) }
        }
        return try await PartitionRoute.$current.withValue(route) { [request] in
            try await client.send(request, to: part.rawValue)
        }
    }

    /// Returns whether a path needs no token. It gets none, because it would reject that of an ended session.
    private static func isPublic(_ path: String) -> Bool {
        path == "/users" || ["/products", "/auth/login", "/users/password-resets"].contains(where: path.hasPrefix)
    }

    private static func rejectsToken(_ response: ServiceResponse) -> Bool {
        response.status == 401 && ["invalid-token", "token-missing"].contains(response.problem?.slug)
    }

    /// Renews the access token. Rotating the refresh token from parallel requests would count as reuse, so it stays.
    private func renew() async throws {
        guard let refreshToken = session?.refreshToken else { throw LoginRequiredError() }
        do {
            let accessToken: String = try await auth.call(AuthRPC.resume, refreshToken).accessToken
            session = StoreSession(refreshToken: refreshToken, accessToken: accessToken)
        } catch let problem as Problem where problem.status == 401 {
            session = nil
            throw LoginRequiredError()
        }
    }
}
