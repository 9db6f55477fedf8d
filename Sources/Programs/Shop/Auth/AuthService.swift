import ApusApp
import ApusCache
import ApusCoordination
import ApusSecurity

/// Verifies passwords with the user service, and starts sessions.
struct AuthService: Sendable {
    let sessions: SessionIssuer
    private let tunables: SettingValues
    private let verifyPassword: @Sendable (UserAPI.VerifyRequest) async throws -> CredentialVersion
    private let passwordVersion: @Sendable (String) async throws -> Int64
    private let logins: LoginGuard

    /// - Parameters:
    ///   - revocations: the store in which ended sessions are published.
    ///   - cache: the cache through which the services read `revocations`.
    ///   - verifyPassword: calls `UserRPC.logIn`.
    ///   - passwordVersion: calls `UserRPC.passwordVersion`.
    init(
        database: any SQLDatabase, revocations: any CoordinationStore, cache: Cache<Bool>? = nil,
        tunables: SettingValues = .defaults,
        clock: WallClock = .system, time: TimeSource = .continuous, shared: (any SharedSessions)? = nil,
        verifyPassword: @escaping @Sendable (UserAPI.VerifyRequest) async throws -> CredentialVersion,
        passwordVersion: @escaping @Sendable (_ email: String) async throws -> Int64 = { _ in 0 }
    ) {
        var settings: SessionSettings = SessionSettings(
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
        self.verifyPassword = verifyPassword
        self.passwordVersion = passwordVersion
    }

    /// - Throws: `Problem`: 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func authenticate(_ request: UserAPI.VerifyRequest) async throws -> CredentialVersion {
        guard let email = EmailAddress(request.email) else { throw Problem.invalidCredentials }
        let number: Int64 = try await passwordVersion(email.text)
        let version: CredentialVersion? = try await logins.attempt(
            email.text, passwordVersion: number, tunables: tunables
        ) {
            do {
                return try await verifyPassword(.init(email: email.text, password: request.password))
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
