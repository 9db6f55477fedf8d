import ApusApp
import ApusCache
import ApusCoordination
import ApusSecurity

struct AuthService: Sendable {
    let sessions: SessionIssuer
    private let tunables: SettingValues
    private let users: Peer
    private let logins: LoginGuard

    /// - Parameters:
    ///   - revocations: the store in which ended sessions are published.
    ///   - cache: the cache through which the services read `revocations`.
    init(
        database: any SQLDatabase, revocations: any CoordinationStore, users: Peer, cache: Cache<Bool>? = nil,
        tunables: SettingValues = .defaults, clock: WallClock = .system, time: TimeSource = .continuous,
        shared: (any SharedSessions)? = nil
    ) {
        var settings = SessionSettings(
            issuer: ShopTokens.issuer, audience: ShopTokens.audience, revocationPrefix: ShopTokens.revocationPrefix)
        settings.clientID = ShopTokens.clientID
        settings.lifetimes = {
            TokenLifetimes(
                accessSeconds: tunables[AuthTunable.accessTokenSeconds],
                refreshSeconds: tunables[AuthTunable.refreshTokenSeconds])
        }
        settings.keyRotationSeconds = { tunables[AuthTunable.keyRotationSeconds] }
        if let shared {
            settings.furtherKeys = { try await shared.keys() }
            settings.beforeRevocation = { try await shared.end($0, until: $1) }
        }
        // If this fails, the services still see the revocation through their watch.
        settings.afterRevocation = { try? await cache?.invalidate($0) }
        sessions = SessionIssuer(database: database, revocations: revocations, settings: settings, clock: clock)
        self.tunables = tunables
        logins = LoginGuard(time: time)
        self.users = users
    }

    /// - Throws: `Problem`: 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func authenticate(_ request: UserAPI.VerifyRequest) async throws -> CredentialVersion {
        guard let email = EmailAddress(request.email) else { throw Problem.invalidCredentials }
        let number: Int64 = try await users.call(UserRPC.passwordVersion, email.text)
        let login = UserAPI.VerifyRequest(email: email.text, password: request.password)
        let version: CredentialVersion? = try await logins.attempt(
            email.text, passwordVersion: number, tunables: tunables
        ) {
            do {
                return try await users.call(UserRPC.logIn, login)
            } catch let problem as Problem where problem.status == 401 {
                return nil
            }
        }
        guard let version else { throw Problem.invalidCredentials }
        return version
    }

    /// - Throws: as `authenticate`.
    func login(_ request: UserAPI.VerifyRequest) async throws -> SessionTokens {
        try await sessions.begin(with: authenticate(request))
    }
}
