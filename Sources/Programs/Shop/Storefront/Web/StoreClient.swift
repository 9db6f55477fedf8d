import ApusApp
import ApusPrimitives

/// The components that the pages call.
struct StorePeers: Sendable {
    let users: Peer
    let auth: Peer
    let carts: Peer
    let inventory: Peer
    let orders: Peer

    init(in app: ComponentContext) {
        users = app.optionalPeer(Users.self)
        auth = app.optionalPeer(Auth.self)
        carts = app.optionalPeer(Carts.self)
        inventory = app.optionalPeer(Inventory.self)
        orders = app.optionalPeer(Orders.self)
    }
}

/// Makes the calls of one page request in the name of its session, and renews the access token when that has expired.
///
/// Peers do not check audiences. So it accepts only the tokens of a login, and `StoreRoutes` checks the merchant's role.
struct StoreClient: Sendable {
    struct LoginRequiredError: Error {}

    /// For the calls that need no login.
    let peers: StorePeers
    private let app: ComponentContext
    private let current: Locked<StoreSession?>

    init(_ session: StoreSession?, peers: StorePeers, in app: ComponentContext) {
        self.peers = peers
        self.app = app
        current = Locked(session)
    }

    /// The session that the response stores in the cookie.
    var session: StoreSession? {
        get { current.withLock { $0 } }
        nonmutating set { current.withLock { $0 = newValue } }
    }

    func user() async throws -> UserAPI.UserResponse {
        try await asUser { try await $0.users.call(UserRPC.show, UserAPI.Lookup(id: Caller.current.user)).requiredBody }
    }

    func cart() async throws -> CartAPI.CartResponse {
        try await asUser { try await $0.carts.call(CartRPC.show).requiredBody }
    }

    func logIn(email: String, password: String) async throws {
        let login: UserAPI.VerifyRequest = .init(email: email, password: password)
        let tokens: SessionTokens = try await peers.auth.call(AuthRPC.logIn, login).requiredBody
        session = StoreSession(refreshToken: tokens.refreshToken, accessToken: tokens.accessToken)
    }

    /// Makes a call with the session's user as the `Caller`. It is repeated if the callee rejects the token.
    ///
    /// - Throws: the `Problem` of the call, or `LoginRequiredError`.
    @discardableResult
    func asUser<Value>(_ call: (StorePeers) async throws -> Value) async throws -> Value {
        if let value = try await attempt(call) { return value }
        try await renew()
        if let value = try await attempt(call) { return value }
        throw LoginRequiredError()
    }

    /// Returns nil if the access token is rejected.
    private func attempt<Value>(_ call: (StorePeers) async throws -> Value) async throws -> Value? {
        guard let token = session?.accessToken else { throw LoginRequiredError() }
        let caller: Caller
        do { caller = try await app.caller(for: token) } catch let problem as Problem where problem.status < 500 {
            return nil
        }
        // The token of an OAuth client has scopes, and must not gain more by being sent as a cookie.
        guard caller.subject != nil, caller.scopes == nil else { return nil }
        do {
            return try await Caller.$current.withValue(caller) { try await call(peers) }
        } catch let problem as Problem where problem.status == 401 {
            return nil
        }
    }

    /// Renews the access token. Rotating the refresh token from parallel requests would count as reuse, so it stays.
    private func renew() async throws {
        guard let refreshToken = session?.refreshToken else { throw LoginRequiredError() }
        do {
            let accessToken: String = try await peers.auth.call(AuthRPC.resume, refreshToken).accessToken
            session = StoreSession(refreshToken: refreshToken, accessToken: accessToken)
        } catch let problem as Problem where problem.status == 401 {
            session = nil
            throw LoginRequiredError()
        }
    }
}

extension Reply {
    /// The body of a reply that is no redirect, and so has one.
    var requiredBody: Body {
        get throws {
            guard let body else { throw Problem.badGateway("A reply has no body.") }
            return body
        }
    }
}
