import ApusApp
import ApusHosting
import ApusRPC
import ApusResilience
import ApusSecurity
import ServiceLifecycle

/// Builds an instance of the auth service.
enum AuthHost {
    static func make(_ platform: ShopPlatform) async throws -> ServiceHost {
        let config = platform.config()
        let client = platform.client
        let sites = platform.site.map { SiteSessions(platform, at: $0) }
        let service = AuthService(
            database: platform.data.database, revocations: platform.store, cache: platform.caches.revokedSessions,
            tunables: Tunables(config), clock: platform.clock, sites: sites
        ) { request in
            try await client.call(UserRPC.verify, request, of: .user)
        }
        let verifier = TokenVerifier(
            keys: PublishedKeys { try await service.acceptedKeys() },
            revocations: Revocations(
                store: platform.store, cache: platform.caches.revokedSessions, logger: platform.logger),
            clock: platform.clock,
            publicURL: platform.publicURL)
        let routes = AuthRoutes(service: service, verifier: verifier)
        let oauth = OAuthRoutes(service: service, page: LoginPage(), publicURL: platform.publicURL)
        let services: [any Service] =
            [config, verifier.revocations] + service.upkeep(time: .continuous, logger: platform.logger)
        let site = try await sites?.part(of: platform, keys: service.signingKeys)
        return platform.host(services: services, site: site) { router in
            routes.add(to: router)
            oauth.add(to: router)
        }
    }
}
