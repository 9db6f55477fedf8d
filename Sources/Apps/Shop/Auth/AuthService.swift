import ApusApp
import ApusCache
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ApusSecurity
import ApusText

/// Sessions: a login begins one, every refresh carries it on, a logout or a stolen refresh token ends it everywhere.
struct AuthService: Sendable {
    static var migrations: [SQLMigration] { AuthStore.migrations }

    /// The most characters of what may be a refresh token.
    static let maxRefreshTokenLength = 128

    let store: AuthStore
    let signingKeys: SigningKeys
    let clock: WallClock
    private let tunables: SettingValues
    private let revocationStore: any CoordinationStore
    private let cache: Cache<Bool>?
    private let verifyPassword: @Sendable (UserAPI.VerifyRequest) async throws -> String
    private let sites: SiteSessions?
    private let logins: LoginGuard

    /// - Parameters:
    ///   - revocations: where ended sessions are made known.
    ///   - cache: of `revocations`, through which the services read them.
    ///   - verifyPassword: asks the user service; answers the user, or throws its `Problem`.
    init(
        database: any SQLDatabase, revocations: any CoordinationStore, cache: Cache<Bool>? = nil,
        tunables: SettingValues = .defaults,
        clock: WallClock = .system, time: TimeSource = .continuous, sites: SiteSessions? = nil,
        verifyPassword: @escaping @Sendable (UserAPI.VerifyRequest) async throws -> String
    ) {
        store = AuthStore(database: database)
        signingKeys = SigningKeys(store: store, clock: clock) { tunables[AuthTunable.keyRotationSeconds] }
        revocationStore = revocations
        self.cache = cache
        self.tunables = tunables
        self.clock = clock
        logins = LoginGuard(time: time)
        self.sites = sites
        self.verifyPassword = verifyPassword
    }

    /// The keys whose tokens are good here: this site's, and those of the others.
    func acceptedKeys() async throws -> JSONWebKeySet {
        JSONWebKeySet(keys: try await signingKeys.published().keys + (sites?.keys() ?? []))
    }

    func authorizationServer(issuer: String) -> AuthorizationServer {
        AuthorizationServer(
            issuer: issuer, audience: ShopTokens.audience, store: GrantStore(service: self), keys: signingKeys,
            clock: clock
        ) { AuthTunable.lifetimes(tunables) }
    }

    /// - Returns: the user.
    /// - Throws: `Problem`: 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func authenticate(_ request: AuthAPI.LoginRequest) async throws -> String {
        guard let email = EmailAddress(request.email) else { throw Problem.invalidCredentials }
        return try await logins.user(with: email, tunables: tunables) {
            do {
                return try await verifyPassword(.init(email: email.text, password: request.password))
            } catch let problem as Problem where problem.status == 401 {
                return nil
            }
        }
    }

    /// - Throws: as `authenticate`.
    func login(_ request: AuthAPI.LoginRequest) async throws -> AuthAPI.TokenResponse {
        let userID = try await authenticate(request)
        let sessionID = Identifiers.next(at: clock)
        let refreshToken = Secrets.newToken()
        let (moment, lifetimes) = (clock.milliseconds, AuthTunable.lifetimes(tunables))
        let expiry = lifetimes.expiry(from: moment)
        try await store.begin(
            sessionID, userID: userID, digest: Secrets.digest(refreshToken), expiry: expiry, now: moment)
        let session = Session(id: sessionID, userID: userID, accessExpiresAt: expiry.access)
        return try await tokens(for: session, refreshToken: refreshToken, lifetimes, at: moment)
    }

    /// - Throws: `Problem` 401 `invalid-refresh-token`.
    func refresh(_ request: AuthAPI.RefreshRequest) async throws -> AuthAPI.TokenResponse {
        guard let token = Self.refreshToken(request.refreshToken) else {
            throw Self.invalidRefreshToken("unknown")
        }
        let next = Secrets.newToken()
        let (now, lifetimes) = (clock.milliseconds, AuthTunable.lifetimes(tunables))
        let rotation = try await store.rotate(
            Secrets.digest(token), to: Secrets.digest(next), expiry: lifetimes.expiry(from: now),
            now: now)
        switch rotation {
        case .rotated(let session):
            return try await tokens(for: session, refreshToken: next, lifetimes, at: now)
        case .unknown: throw Self.invalidRefreshToken("unknown")
        case .expired: throw Self.invalidRefreshToken("expired")
        case .revoked: throw Self.invalidRefreshToken("its session has ended")
        case .reused(let session):
            // The session is ended in the database already; `publishRevocations` goes on if this cannot be made known.
            try? await publish(session)
            throw Self.invalidRefreshToken("it was already used, so its session has been ended")
        }
    }

    /// Ends the caller's session, and that of the refresh token if it is another one of the same user.
    ///
    /// - Throws: `Problem` 503 when the revocation cannot be published now. It is published as soon as possible.
    func logout(_ caller: Caller, refreshToken: String?) async throws {
        var sessions = caller.sessionID.map { [$0] } ?? []
        if let token = refreshToken.flatMap(Self.refreshToken) {
            let other = try await store.session(ofRefreshToken: Secrets.digest(token))
            if let other, other.userID == caller.subject, other.id != caller.sessionID { sessions.append(other.id) }
        }
        for id in sessions { try await end(sessionID: id) }
    }

    /// - Throws: as `logout`.
    func end(sessionID: String) async throws {
        try await sites?.end(
            sessionID, until: clock.milliseconds + AuthTunable.lifetimes(tunables).accessSeconds * 1000)
        guard let session = try await store.revoke(sessionID: sessionID, now: clock.milliseconds) else { return }
        do {
            try await publish(session)
        } catch is CoordinationError {
            throw Problem.unavailable(
                "The session has ended, but the other services cannot be notified at the moment.",
                policy: "revocation", retryAfter: .seconds(1))
        }
    }

    /// What was pasted without what came along with it; nil for what is too long to be a token.
    private static func refreshToken(_ typed: String) -> String? {
        typed.utf8.count <= maxRefreshTokenLength ? typed.plainCode : nil
    }

    /// Publishes revocations that could not be published before.
    func publishRevocations() async throws {
        for session in try await store.unpublishedRevocations(limit: 100) { try await publish(session) }
    }

    private func publish(_ session: Session) async throws {
        try await sites?.end(session.id, until: session.accessExpiresAt)
        // A little longer than the tokens live, for clocks that are apart.
        let seconds = (session.accessExpiresAt - clock.milliseconds) / 1000 + 60
        if seconds > 0 {
            try await Revocations.publish(
                sessionID: session.id, seconds: seconds, to: revocationStore, prefix: ShopTokens.revocationPrefix)
        }
        // If this fails, the services learn of it by their watch.
        try? await cache?.invalidate(session.id)
        try await store.markPublished(session.id)
    }

    private func tokens(
        for session: Session, refreshToken: String, _ lifetimes: TokenLifetimes, at now: Int64
    ) async throws -> AuthAPI.TokenResponse {
        let token = AccessToken(
            issuer: ShopTokens.issuer, audience: ShopTokens.audience, subject: session.userID,
            clientID: ShopTokens.clientID, sessionID: session.id, issuedAt: now / 1000,
            expiresAt: lifetimes.expiry(from: now).access / 1000)
        return AuthAPI.TokenResponse(
            accessToken: try await signingKeys.sign(token), refreshToken: refreshToken,
            tokenType: "Bearer", expiresIn: lifetimes.accessSeconds)
    }

    private static func invalidRefreshToken(_ reason: String) -> Problem {
        Problem(
            "invalid-refresh-token", status: 401, title: "Invalid Refresh Token",
            detail: "Invalid refresh token: \(reason).", extensions: ["field": "refresh_token"],
            headers: ["WWW-Authenticate": #"Bearer realm="shop", error="invalid_token""#])
    }
}
