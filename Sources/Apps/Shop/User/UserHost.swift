import ApusHosting

/// Builds an instance of the user service.
enum UserHost {
    static func make(_ platform: ShopPlatform) -> ServiceHost {
        let config = platform.config()
        let verifier = TokenVerifier.make(platform)
        let service = UserService(
            database: platform.data.database, tunables: Tunables(config),
            clock: platform.clock)
        let routes = UserRoutes(service: service, verifier: verifier)
        let site = platform.site.map { SiteUsers(platform, at: $0).part(of: platform) }
        return platform.host(services: [config, verifier.revocations], rpc: UserRPC.serving(service), site: site) {
            routes.add(to: $0)
        }
    }
}
