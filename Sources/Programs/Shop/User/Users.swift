import ApusApp
import ApusCoordination
import ApusSecurity

/// The accounts, with their passwords and roles.
struct Users: Component {
    static let name: String = "user"
    static let migrations: [SQLMigration] =
        UserStore.migrations + BackgroundTables.migrations + [AccountJobs.oldRowsMigration]
        + ShopPart.user.siteMigrations
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    static func build(_ app: ComponentContext) throws {
        let tunables = SettingValues(app.settings(UserTunable.all))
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

        exposeAccounts(of: service, jobs: jobs, in: app)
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
    }

    private static func exposeAccounts(of service: UserService, jobs: AccountJobs, in app: ComponentContext) {
        let auth: Peer = app.optionalPeer(Auth.self)
        let owners: Audience = Audience.loggedInUsers.owningTheAccount

        /// Tries to end the earlier sessions before the response. If that fails, the job of the change ends them.
        @Sendable func endSessions(before change: CredentialVersion) async -> NoContent {
            _ = try? await Deadline.within(.seconds(2)) { try await auth.call(AuthRPC.endSessions, change) }
            return NoContent()
        }
        @Sendable func delete(_ request: UserAPI.DeleteRequest) async throws -> NoContent {
            try await endSessions(before: service.delete(Caller.current.user, password: request.password))
        }

        app.expose(UserRPC.create, to: .anyone) { request in
            let user: Account = try await service.create(request)
            return Reply(UserAPI.UserResponse(user), headers: ["Location": "/users/\(user.id)"])
        }
        app.expose(UserRPC.show, to: Audience.buyers(.profile).owningTheAccount) { _ in
            guard let user = try await service.store.user(id: Caller.current.user) else {
                throw UserService.accountGone
            }
            return Reply(UserAPI.UserResponse(user), headers: ["Cache-Control": "no-store"])
        }
        app.expose(UserRPC.changePassword, to: owners) { request in
            let caller: Caller = Caller.current
            return try await endSessions(
                before: service.changePassword(of: caller.user, request, keeping: caller.sessionID))
        }
        app.expose(UserRPC.requestReset, to: .anyone) { request in
            let email: EmailAddress = try EmailAddress(request.email, field: "email")
            try await jobs.requestReset(for: service.store.account(email: email.text)?.id)
            return NoContent()
        }
        app.expose(UserRPC.checkReset, to: .anyone) { request in
            _ = try await service.account(resetToken: request.token)
            return NoContent()
        }
        app.expose(UserRPC.confirmReset, to: .anyone) { try await endSessions(before: service.reset($0)) }

        app.serve(UserRPC.delete) { try await delete($0) }
        // An exposed DELETE reads its input from the URL, where a password must not be.
        app.router(for: owners).delete("/users/{id}") { request, context -> Response in
            _ = try await delete(request.decodeStrictly(context: context))
            return .noContent
        }
        app.document("DELETE /users/{id}", as: "deleteUser", request: .json(UserAPI.DeleteRequest.self), status: 204)
    }

    private static func validIDs(_ ids: [String]) throws -> [String] {
        guard ids.count <= UserRPC.maxIDs else {
            throw FieldErrors.fail("ids", "must be at most \(UserRPC.maxIDs) identifiers")
        }
        return ids.filter(Identifiers.isRecordID)
    }
}
