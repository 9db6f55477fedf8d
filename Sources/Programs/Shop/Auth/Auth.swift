import ApusApp
import ApusCluster
import ApusSecurity

struct Auth: Component {
    static let migrations: [SQLMigration] = AuthStore.migrations
    static let storage: ComponentStorage = .shop { $0.dependencies = [Users.name] }
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    static func build(_ app: ComponentContext) async throws {
        let shared: (any SharedSessions)? = app.topology?.sessions(in: app)
        let service = AuthService(
            database: app.database, revocations: app.store, users: app.optionalPeer(Users.self),
            cache: try app.dependency(ShopCaches.dependency).revokedSessions,
            tunables: SettingValues(try app.operatorSettings(AuthTunable.all)), clock: app.clock, shared: shared)
        let sessions: SessionIssuer = service.sessions
        app.run(sessions.maintenance(logger: app.logger))

        app.serve(AuthRPC.keys) { _ in try await sessions.acceptedKeys() }
        app.serve(AuthRPC.resume) { try await sessions.resume($0) }
        app.serve(AuthRPC.endSessions) { version in
            try await sessions.endSessions(before: version)
            return NoContent()
        }
        app.router.post("/auth/login") { request, context in
            try Response.json(try await service.login(try await request.decodeStrictly(context: context)))
        }
        sessions.addRoutes(to: app.router, verifier: try app.verifier { try await sessions.acceptedKeys() })
        OAuthRoutes(
            sessions, publicURL: try app.cluster.publicURL, scopes: ShopScope.allCases.map(\.rawValue),
            page: LoginPage()
        ) {
            try await service.authenticate(.init(email: $0, password: $1))
        }.add(to: app.router)
        try await shared?.serve(in: app, keys: sessions.signingKeys)
        app.serveBehindGateway()
    }
}
