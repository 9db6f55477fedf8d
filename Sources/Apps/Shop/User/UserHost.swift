import ApusApp
import ApusCoordination
import ApusHosting

/// Builds an instance of the user service.
enum UserHost {
    static func make(_ platform: ShopPlatform) -> ServiceHost {
        let config = platform.config()
        let verifier = TokenVerifier.make(platform)
        var service = UserService(
            database: platform.data.database, tunables: Tunables(config),
            clock: platform.clock)
        let auth = ConfigCenter(
            store: platform.store, namespace: ShopPart.auth.rawValue, defaults: ShopPart.auth.settings,
            logger: platform.logger)
        service.authTunables = Tunables(auth)
        let routes = UserRoutes(service: service, verifier: verifier)
        let site = platform.site.map { SiteUsers(platform, at: $0).part(of: platform) }
        return platform.host(services: [config, auth, verifier.revocations], rpc: UserRPC.serving(service), site: site)
        {
            routes.add(to: $0)
        }
    }
}
