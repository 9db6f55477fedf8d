import ApusApp
import ApusCoordination
import ServiceLifecycle

enum UserHost {
    static func build(_ platform: ShopPlatform) {
        let config = platform.config()
        let verifier = platform.verifier()
        var service = UserService(
            database: platform.data.database, hasher: UserTunable.hasher(SettingValues(config)), clock: platform.clock)
        let auth = ConfigCenter(
            store: platform.store, namespace: ShopPart.auth.rawValue, defaults: ShopPart.auth.settings,
            logger: platform.logger)
        service.authTunables = SettingValues(auth)
        let sites: SiteUsers? = platform.site.map { SiteUsers(platform, at: $0) }
        let worker: AccountWorker = AccountWorker(platform, store: service.store, sites: sites)
        let jobs: any Service = platform.repeating("running account jobs", every: .milliseconds(500)) {
            try await worker.runDueJobs()
        }
        let routes = UserRoutes(service: service, verifier: verifier, endSessions: worker.endSessions)
        platform.serve(services: [config, auth, jobs], rpc: UserRPC.serving(service), site: sites?.part(of: platform)) {
            routes.add(to: $0)
        }
    }
}
