public import ApusCoordination
import ApusPrimitives
public import ApusSecurity
import ApusText

/// Issues the tokens of sessions. A login begins a session, a refresh extends it, and a logout or a reused refresh token ends it.
///
/// Instances that share a database and a coordination store are interchangeable. Each must run `maintenance`. All methods
/// can throw the errors of the database.
public struct SessionIssuer: Sendable {
    private static let maxRefreshTokenLength: Int = 128
    /// The number of revocations that are published concurrently.
    private static let publicationBatch: Int = 32
    /// How long a revocation outlasts the tokens of its session, to allow for clock skew.
    static let clockMarginSeconds: Int64 = 60

    /// The keys that sign the access tokens.
    public let signingKeys: SigningKeys
    let store: AuthStore
    let settings: SessionSettings
    let clock: WallClock
    let revocationStore: any CoordinationStore

    /// Creates an issuer on a `database` with `AuthStore.migrations`. It publishes ended sessions in `revocations`.
    public init(
        database: any SQLDatabase, revocations: any CoordinationStore, settings: SessionSettings,
        clock: WallClock = .system
    ) {
        store = AuthStore(database: database)
        signingKeys = SigningKeys(
            store: SealedSigningKeys(store: store, secret: settings.keySecret), clock: clock,
            rotationSeconds: settings.keyRotationSeconds)
        revocationStore = revocations
        self.settings = settings
        self.clock = clock
    }

    /// Returns the issuer's public keys, followed by `SessionSettings.furtherKeys`.
    package func acceptedKeys() async throws -> JSONWebKeySet {
        JSONWebKeySet(keys: try await signingKeys.published().keys + settings.furtherKeys())
    }

    func authorizationServer(issuer: String) -> AuthorizationServer {
        AuthorizationServer(
            issuer: issuer, audience: settings.audience, store: GrantStore(sessions: self), keys: signingKeys,
            clock: clock, lifetimes: settings.lifetimes)
    }

    /// Begins a session for a user whom the application has authenticated. A user's 51st session ends the oldest.
    ///
    /// - Parameter scopes: those of its tokens, also after each refresh.
    /// - Throws: `Problem` 403 for the ID of an OAuth client, and for one that begins with the `userPrefix` of another source in
    ///   `App.login`, unless that user is the `Caller`; `AppError` for a scope with a space, which a token would turn into two.
    public func begin(for userID: String, scopes: [String]? = nil) async throws -> SessionTokens {
        if let scope = scopes?.first(where: { $0.contains(" ") }) { throw AppError("the scope '\(scope)' has a space") }
        try checkIsOwn(userID)
        let now: Int64 = clock.milliseconds
        var random: SecureRandom = SecureRandom()
        let sessionID: String = ULID(unixMilliseconds: UInt64(max(0, now)), using: &random).description
        let refreshToken = Secrets.newToken()
        let lifetimes: TokenLifetimes = settings.lifetimes()
        let expiry = lifetimes.expiry(from: now)
        let session = StoredSession(id: sessionID, userID: userID, accessExpiresAt: expiry.access, scopes: scopes)
        try await store.begin(session, digest: Secrets.digest(refreshToken), expiry: expiry, now: now)
        return try await tokens(for: session, refreshToken: refreshToken, lifetimes, at: now)
    }

    /// Keeps a user who has chosen a name from becoming another source's user, or an OAuth client.
    func checkIsOwn(_ userID: String) throws {
        let isForeign: Bool = settings.users.isReserved(userID) && Caller.current.subject != userID
        guard isForeign || (settings.hasClients && OAuthClient.isID(userID)) else { return }
        throw Problem.forbidden("This user ID is reserved for another kind of login.")
    }

    /// Exchanges a refresh token for new tokens.
    ///
    /// - Throws: `Problem` 401 `invalid-refresh-token`.
    public func refresh(_ refreshToken: String) async throws -> SessionTokens {
        try await exchange(refreshToken, for: Secrets.newToken())
    }

    /// Returns a new access token with the same refresh token, whose lifetime is not extended.
    ///
    /// Use it for a session in a cookie, whose concurrent requests `refresh` would treat as reuse. Do not offer it to clients.
    ///
    /// - Throws: `Problem` 401 `invalid-refresh-token`.
    public func resume(_ refreshToken: String) async throws -> SessionTokens {
        try await exchange(refreshToken, for: nil)
    }

    private func exchange(_ refreshToken: String, for next: String?) async throws -> SessionTokens {
        guard let token = Self.refreshToken(refreshToken) else { throw invalidRefreshToken("unknown") }
        let now: Int64 = clock.milliseconds
        let lifetimes: TokenLifetimes = settings.lifetimes()
        let rotation = try await store.rotate(
            Secrets.digest(token), to: next.map(Secrets.digest), expiry: lifetimes.expiry(from: now),
            now: now, grace: settings.refreshGrace)
        switch rotation {
        case .rotated(let session):
            return try await tokens(for: session, refreshToken: next ?? token, lifetimes, at: now)
        case .unknown: throw invalidRefreshToken("unknown")
        case .expired: throw invalidRefreshToken("expired")
        case .revoked: throw invalidRefreshToken("its session has ended")
        case .reused(let session):
            // The database already has the revocation, so `publishRevocations` retries after a failure.
            try? await publish(session)
            throw invalidRefreshToken("it was already used, so its session has been ended")
        }
    }

    /// Ends the caller's session, and that of the refresh token if it is another one of the same user.
    ///
    /// - Throws: `Problem` 503 when the revocation cannot be published now. It is published as soon as possible.
    public func logout(_ caller: Caller, refreshToken: String?) async throws {
        var sessions = caller.sessionID.map { [$0] } ?? []
        if let token = refreshToken.flatMap(Self.refreshToken) {
            let other = try await store.session(ofRefreshToken: Secrets.digest(token))
            // The subject may have a `userPrefix`.
            let user: String? = caller.claims["sub"] ?? caller.subject
            if let other, other.userID == user, other.id != caller.sessionID { sessions.append(other.id) }
        }
        // The token may have been issued under a longer lifetime than the current one.
        let expiry: Int64 = min(caller.claims["exp"].flatMap { Int64($0) } ?? 0, .max / 2000) * 1000
        for id in sessions { try await end(id, provenUntil: expiry) }
    }

    /// Ends a session or an OAuth grant. An unknown ID is not an error.
    ///
    /// - Throws: the errors of `logout`.
    public func end(sessionID: String) async throws { try await end(sessionID, provenUntil: nil) }

    /// - Parameter provenUntil: the expiry of a token that proves the session, which a database may have lost in a
    ///   failover; nil without such a token.
    private func end(_ sessionID: String, provenUntil: Int64?) async throws {
        let now: Int64 = clock.milliseconds
        let until: Int64 = max(now + settings.lifetimes().accessSeconds * 1000, provenUntil ?? 0)
        try await settings.beforeRevocation(sessionID, until)
        var found: StoredSession? = try await store.revoke(sessionID: sessionID, now: now)
        if found == nil, provenUntil != nil {
            try await store.database.transaction {
                try AuthStore.revoke(sessionID: sessionID, until: until, now: now, on: $0)
            }
            found = StoredSession(id: sessionID, userID: "", accessExpiresAt: until)
        }
        guard let session = found else { return }
        do {
            try await publish(session)
        } catch is CoordinationError {
            throw Problem.unavailable(
                "The session has ended, but the other services cannot be notified at the moment.",
                policy: "revocation", retryAfter: .seconds(1))
        }
    }

    /// Returns a pasted token without stray characters, or nil if it is too long.
    private static func refreshToken(_ typed: String) -> String? {
        typed.utf8.count <= maxRefreshTokenLength ? typed.plainCode : nil
    }

    /// Publishes revocations that could not be published before.
    func publishRevocations() async throws {
        var page: [StoredSession]
        repeat {
            page = try await store.unpublishedRevocations(limit: Self.publicationBatch)
            try await publish(page)
        } while page.count == Self.publicationBatch
    }

    func publish(_ sessions: [StoredSession]) async throws {
        for start in stride(from: 0, to: sessions.count, by: Self.publicationBatch) {
            try Task.checkCancellation()
            try await Array(sessions[start...].prefix(Self.publicationBatch)).mapConcurrently { try await publish($0) }
        }
    }

    private func publish(_ session: StoredSession) async throws {
        try await settings.beforeRevocation(session.id, session.accessExpiresAt)
        // This clock may be ahead, so a token that seems to have expired may have its whole lifetime left.
        let remaining: Int64 = max(
            (session.accessExpiresAt - clock.milliseconds) / 1000, settings.lifetimes().accessSeconds)
        try await Revocations.publish(
            sessionID: session.id, seconds: remaining + Self.clockMarginSeconds, to: revocationStore,
            prefix: settings.revocationPrefix)
        settings.localRevocations?.remember(session.id)
        try await store.markPublished(session.id)
    }

    private func tokens(
        for session: StoredSession, refreshToken: String, _ lifetimes: TokenLifetimes, at now: Int64
    ) async throws -> SessionTokens {
        let token = AccessToken(
            issuer: settings.issuer, audience: settings.audience, subject: session.userID,
            clientID: settings.clientID, scopes: session.scopes, sessionID: session.id, issuedAt: now / 1000,
            expiresAt: lifetimes.expiry(from: now).access / 1000)
        return SessionTokens(
            accessToken: try await signingKeys.sign(token), refreshToken: refreshToken,
            tokenType: "Bearer", expiresIn: lifetimes.accessSeconds)
    }

    private func invalidRefreshToken(_ reason: String) -> Problem {
        Problem(
            "invalid-refresh-token", status: 401, title: "Invalid Refresh Token",
            detail: "Invalid refresh token: \(reason).", extensions: ["field": "refresh_token"],
            headers: ["WWW-Authenticate": #"Bearer realm="\#(settings.audience)", error="invalid_token""#])
    }
}
