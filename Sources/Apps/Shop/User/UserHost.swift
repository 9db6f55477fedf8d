import ApusApp
import ApusCoordination
import ApusHosting

/// Builds an instance of the user service.
enum UserHost {
    static func build(_ platform: ShopPlatform) {
        let config = platform.config()
        let verifier = platform.verifier()
        var service = UserService(
            database: platform.data.database, tunables: SettingValues(config),
            clock: platform.clock)
        let auth = ConfigCenter(
            store: platform.store, namespace: ShopPart.auth.rawValue, defaults: ShopPart.auth.settings,
            logger: platform.logger)
        service.authTunables = SettingValues(auth)
        let routes = UserRoutes(service: service, verifier: verifier)
        let site = platform.site.map { SiteUsers(platform, at: $0).part(of: platform) }
        platform.serve(services: [config, auth], rpc: UserRPC.serving(service), site: site) {
            routes.add(to: $0)
        }
    }
}
