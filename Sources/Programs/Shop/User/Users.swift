import ApusApp
import ApusCoordination
import ApusSecurity

/// The accounts, with their passwords and roles.
struct Users: Component {
    static let name: String = "user"
    static let migrations: [SQLMigration] =
        UserStore.migrations + BackgroundTables.migrations + [AccountJobs.oldRowsMigration]
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(try app.operatorSettings(UserTunable.all))
        let hasher = PasswordHasher {
            PasswordHash.Cost(
                log2N: Int(tunables[UserTunable.scryptLog2N]), r: 8, p: Int(tunables[UserTunable.scryptP]))
        }
        let auth = ConfigCenter(
            store: app.store, namespace: Auth.name, defaults: AuthTunable.all.defaults, logger: app.logger)
        app.run([auth])
        let jobs = AccountJobs(app: app)
        let publish: AccountPublisher? = app.topology?.replicateAccounts(in: app)
        let store = UserStore(database: app.database) { account, old, sql in
            if let old { try jobs.enqueueEffects(of: account, after: old, in: sql) }
            if publish != nil { try app.enqueue(AccountJobs.replicate, account.id, in: sql) }
        }
        try jobs.declare(on: store, publish: publish)
        let service = UserService(store: store, hasher: hasher, clock: app.clock, authTunables: SettingValues(auth))

        app.serve(UserRPC.logIn) { try await service.logIn($0) }
        app.serve(UserRPC.passwordVersion) { try await store.account(email: $0)?.state.passwordVersion ?? 0 }
        app.serve(UserRPC.findByEmail) { typed in
            guard let email = EmailAddress(typed) else { return UserRPC.Found(user: nil) }
            return UserRPC.Found(
                user: try await store.account(email: email.text).map(UserAPI.UserResponse.init))
        }
        app.serve(UserRPC.find) {
            UserRPC.Found(user: try await store.user(id: $0).map(UserAPI.UserResponse.init))
        }
        app.serve(UserRPC.findAll) { try await store.users(ids: validIDs($0)).map(UserAPI.UserResponse.init) }
        app.serve(UserRPC.deleted) {
            try await store.accounts(ids: validIDs($0)).filter(\.state.isDeleted).map(\.id)
        }
        UserRoutes(service: service, jobs: jobs, auth: app.optionalPeer(Auth.self)).add(to: app)
        app.serveBehindGateway()
    }

    private static func validIDs(_ ids: [String]) throws -> [String] {
        guard ids.count <= UserRPC.maxIDs else {
            throw FieldErrors.fail("ids", "must be at most \(UserRPC.maxIDs) identifiers")
        }
        return ids.filter(Identifiers.isRecordID)
    }
}
