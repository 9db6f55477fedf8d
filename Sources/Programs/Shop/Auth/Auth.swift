import ApusApp
import ApusCluster
import ApusSecurity

/// Logins, sessions and OAuth. `Users` has the passwords.
struct Auth: Component {
    static let migrations: [SQLMigration] = AuthStore.migrations + ShopPart.auth.siteMigrations
    static let callPolicy: ResiliencePolicy.Configuration = .calls
    /// The source of all tokens. Partitions do not read the store, so their orders do not wait for its server.
    static let login: LoginProvider = .sessions(
        of: Auth.self, issuer: "apus-shop", audience: "shop", revocationPrefix: "shop/revoked/",
        oauthURL: { try $0.cluster.publicURL }, partitionsReadStore: false)

    static func build(_ app: ComponentContext) async throws {
        let tunables = SettingValues(app.settings(AuthTunable.all))
        let shared: (any SharedSessions)? = app.topology?.sessions(in: app)
        let sessions: SessionIssuer = app.sessions { settings in
            settings.clientID = "shop-app"
            // A second use of a refresh token always ends its session.
            settings.refreshGrace = .zero
            settings.lifetimes = {
                TokenLifetimes(
                    accessSeconds: tunables[AuthTunable.accessTokenSeconds],
                    refreshSeconds: tunables[AuthTunable.refreshTokenSeconds])
            }
            settings.keyRotationSeconds = { tunables[AuthTunable.keyRotationSeconds] }
            guard let shared else { return }
            settings.furtherKeys = { try await shared.keys() }
            settings.beforeRevocation = { try await shared.end($0, until: $1) }
        }
        let passwords = PasswordLogin(
            users: app.optionalPeer(Users.self), logins: LoginGuard(time: app.time), tunables: tunables)

        app.expose(AuthRPC.logIn, to: .anyone) { login in
            let tokens: SessionTokens = try await sessions.begin(with: passwords.check(login.email, login.password))
            return Reply(tokens, headers: ["Cache-Control": "no-store"])
        }
        OAuthRoutes(
            sessions, publicURL: try app.cluster.publicURL, scopes: ShopScope.allCases.map(\.rawValue),
            page: LoginPage()
        ) { try await passwords.check($0, $1) }.add(to: app.router)
        app.serve(AuthRPC.resume) { try await sessions.resume($0) }
        app.serve(AuthRPC.logOut) { _ in
            try await sessions.logout(Caller.current, refreshToken: nil)
            return NoContent()
        }
        app.serve(AuthRPC.endSessions) { version in
            try await sessions.endSessions(before: version)
            return NoContent()
        }
        try await shared?.serve(in: app, keys: sessions.signingKeys)
    }
}
