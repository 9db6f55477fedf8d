import ApusApp
import ApusSecurity
import ServiceLifecycle

enum AuthHost {
    static func build(_ platform: ShopPlatform) async throws {
        let config = platform.config()
        let client = platform.client
        let sites = platform.site.map { SiteSessions(platform, at: $0) }
        let service = AuthService(
            database: platform.data.database, revocations: platform.store, cache: platform.caches.revokedSessions,
            tunables: SettingValues(config), clock: platform.clock, sites: sites
        ) { request in
            do {
                return try await client.call(UserRPC.logIn, request, of: .user)
            } catch let problem as Problem where lacksMethod(problem) {
                return CredentialVersion(userID: try await client.call(UserRPC.verify, request, of: .user))
            }
        } passwordVersion: { email in
            do {
                return try await client.call(UserRPC.passwordVersion, email, of: .user)
            } catch let problem as Problem where lacksMethod(problem) {
                return 0
            }
        }
        let sessions: SessionIssuer = service.sessions
        let verifier = platform.verifier(keys: PublishedKeys { try await sessions.acceptedKeys() })
        let oauth = OAuthRoutes(
            sessions, publicURL: platform.publicURL, scopes: ShopScope.allCases.map(\.rawValue), page: LoginPage()
        ) { try await service.authenticate(.init(email: $0, password: $1)) }
        let services: [any Service] = [config] + sessions.maintenance(logger: platform.logger)
        let site = try await sites?.part(of: platform, keys: sessions.signingKeys)
        platform.serve(services: services, rpc: AuthRPC.serving(sessions), site: site) { router in
            router.post("/auth/login") { request, context in
                try Response.json(try await service.login(try await request.decodeStrictly(context: context)))
            }
            sessions.addRoutes(to: router, verifier: verifier)
            oauth.add(to: router)
        }
    }

    /// Returns whether an instance of an earlier release has responded, as during a rolling upgrade.
    private static func lacksMethod(_ problem: Problem) -> Bool { [404, 501].contains(problem.status) }
}
