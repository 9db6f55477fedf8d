import ApusApp
import ApusCluster
import ApusCoordination
import ApusSecurity

struct Users: Component {
    static let name: String = "user"
    static let migrations: [SQLMigration] = UserStore.migrations
    static let storage: ComponentStorage = .shop { _ in }
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(UserTunable.all))
        let hasher = PasswordHasher {
            PasswordHash.Cost(
                log2N: Int(tunables[UserTunable.scryptLog2N]), r: 8, p: Int(tunables[UserTunable.scryptP]))
        }
        let auth = ConfigCenter(
            store: app.store, namespace: Auth.name, defaults: AuthTunable.all.defaults, logger: app.logger)
        let service = UserService(
            database: app.database, hasher: hasher, clock: app.clock, authTunables: SettingValues(auth))
        let publish: AccountPublisher? = app.topology?.replicateAccounts(in: app)
        let worker = AccountWorker(
            store: service.store, clock: app.clock, publicURL: try app.cluster.publicURL,
            auth: app.optionalPeer(Auth.self), mailer: app.optionalPeer(Mailer.self),
            orders: app.optionalPeer(Orders.self), carts: app.optionalPeer(Carts.self), replicate: publish)
        app.run([auth, app.repeating("running account jobs", every: .milliseconds(500), worker.runDueJobs)])

        app.serve(UserRPC.logIn) { try await service.logIn($0) }
        app.serve(UserRPC.passwordVersion) { try await service.store.account(email: $0)?.state.passwordVersion ?? 0 }
        app.serve(UserRPC.findByEmail) { typed in
            guard let email = EmailAddress(typed) else { return UserRPC.Found(user: nil) }
            return UserRPC.Found(
                user: try await service.store.account(email: email.text).map(UserAPI.UserResponse.init))
        }
        app.serve(UserRPC.find) {
            UserRPC.Found(user: try await service.store.user(id: $0).map(UserAPI.UserResponse.init))
        }
        app.serve(UserRPC.findAll) { try await service.store.users(ids: validIDs($0)).map(UserAPI.UserResponse.init) }
        app.serve(UserRPC.deleted) {
            try await service.store.accounts(ids: validIDs($0)).filter(\.state.isDeleted).map(\.id)
        }
        UserRoutes(service: service, verifier: try app.verifier(), auth: worker.auth).add(to: app)
        app.serveBehindGateway()
    }

    private static func validIDs(_ ids: [String]) throws -> [String] {
        guard ids.count <= UserRPC.maxIDs else {
            throw FieldErrors.fail("ids", "must be at most \(UserRPC.maxIDs) identifiers")
        }
        return ids.filter(Identifiers.isRecordID)
    }
}
