import ApusApp
import ApusHosting
import ApusRPC
import ApusResilience
import ApusSecurity
import ServiceLifecycle

/// Builds an instance of the auth service.
enum AuthHost {
    static func build(_ platform: ShopPlatform) async throws {
        let config = platform.config()
        let client = platform.client
        let sites = platform.site.map { SiteSessions(platform, at: $0) }
        let service = AuthService(
            database: platform.data.database, revocations: platform.store, cache: platform.caches.revokedSessions,
            tunables: SettingValues(config), clock: platform.clock, sites: sites
        ) { request in
            try await client.call(UserRPC.verify, request, of: .user)
        }
        let verifier = platform.verifier(keys: PublishedKeys { try await service.acceptedKeys() })
        let routes = AuthRoutes(service: service, verifier: verifier)
        let oauth = OAuthRoutes(service: service, page: LoginPage(), publicURL: platform.publicURL)
        let services: [any Service] =
            [config] + service.upkeep(time: .continuous, logger: platform.logger)
        let site = try await sites?.part(of: platform, keys: service.signingKeys)
        platform.serve(services: services, site: site) { router in
            routes.add(to: router)
            oauth.add(to: router)
        }
    }
}
