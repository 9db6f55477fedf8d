import ApusApp
import ApusCluster
import ApusCoordination

/// The accounts, with their passwords.
struct Users: Component {
    static let name: String = "user"
    static let migrations: [SQLMigration] = UserStore.migrations
    static let storage: ComponentStorage = .shop { _ in }
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(UserTunable.all))
        let auth = ConfigCenter(
            store: app.store, namespace: Auth.name, defaults: AuthTunable.all.defaults, logger: app.logger)
        var service = UserService(database: app.database, hasher: UserTunable.hasher(tunables), clock: app.clock)
        service.authTunables = SettingValues(auth)
        let publish: AccountPublisher? = app.topology?.replicateAccounts(in: app)
        let worker = AccountWorker(
            store: service.store, clock: app.clock, publicURL: try app.cluster.publicURL,
            auth: app.optionalPeer(Auth.self), mailer: app.optionalPeer(Mailer.self),
            orders: app.optionalPeer(Orders.self), carts: app.optionalPeer(Carts.self), replicate: publish)
        app.run([auth, app.repeating("running account jobs", every: .milliseconds(500), worker.runDueJobs)])

        UserRPC.serve(service, in: app)
        UserRoutes(service: service, verifier: try app.verifier(), auth: worker.auth).add(to: app)
        app.serveBehindGateway()
    }
}
