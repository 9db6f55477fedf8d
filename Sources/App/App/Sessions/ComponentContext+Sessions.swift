import ApusPrimitives

extension ComponentContext {
    /// Returns the issuer of the application's own sessions, runs its maintenance, and adds its routes.
    ///
    /// The routes are `POST /auth/refresh`, `POST /auth/logout` and `GET /.well-known/jwks.json`. The component needs
    /// `AuthStore.migrations`, no partition key, and the entry `.sessions(of:)` in `App.login`.
    public func sessions(_ configure: (inout SessionSettings) -> Void = { _ in }) -> SessionIssuer {
        let name: String = instance.component
        let own: LoginProvider? = environment.login.first { $0.issuer?.component?.name == name }
        var settings: SessionSettings = own?.issuer?.sessions?.settings ?? SessionSettings(of: name)
        settings.refreshGrace = .seconds(30)
        configure(&settings)
        if let own {
            settings.users = UserNamespace(of: own, among: environment.login)
            settings.cookies = own.places.filter { $0.kind == .cookie }.map(\.name)
        }
        settings.localRevocations = environment.runtime()?.settings.verifier?.revocations(of: name)
        let issuer = SessionIssuer(database: database, revocations: store, settings: settings, clock: clock)
        run(issuer.maintenance(time: time, logger: logger))
        serve(SessionIssuer.keysMethod) { _ in try AuthStore.document(await issuer.acceptedKeys()) }
        issuer.addRoutes(to: router, logoutsTo: router(for: .users)) { _ in
            guard Caller.current.claims[SessionSettings.componentClaim] == name else {
                throw Problem.forbidden("This access token does not belong to a session of the application.")
            }
            return Caller.current
        }
        SessionIssuer.documentRoutes(in: self)
        return issuer
    }

    /// Returns the caller of a token that the public port has not seen, such as one inside a cookie of your own.
    ///
    /// Bind it with `Caller.$current.withValue` to call peers in its name. They do not check their audiences.
    ///
    /// - Returns: `anonymous` for a text that no source of `App.login` knows.
    /// - Throws: `Problem` 400 for a text that no header can carry, 401 for a rejected token, and 503 while it cannot be checked.
    public func caller(for token: String) async throws -> Caller {
        try await Caller.authenticated(BearerToken(token), by: environment.authenticate)
    }
}

extension App {
    /// Checks that the components that issue sessions are those of `login`.
    static func checkSessions(of built: [ComponentContext]) throws {
        let listed: [any Component.Type] = login.compactMap { $0.issuer?.component }
        for issuer in listed
        where !issuer.hasAuthStore || issuer.partitionKey != nil || !components.contains(where: { $0 == issuer }) {
            throw AppError("\(issuer) must be in `components`, with `AuthStore.migrations` and no partition key")
        }
        for context in built {
            let name: String = context.instance.component
            let issues: Bool = context.parts.methods.flatMap(\.signatures).contains(SessionIssuer.keysMethod.signature)
            guard issues != listed.contains(where: { $0.name == name }) else { continue }
            throw AppError("\(name) needs both `app.sessions()` in its `build`, and `.sessions(of:)` in `App.login`")
        }
    }
}

extension SessionIssuer {
    /// Returns the key set as JSON, to the verifiers of all processes.
    static let keysMethod: RPCMethod<NoContent, String> = RPCMethod("apus.Sessions.Keys", .safe)
}

extension SessionSettings {
    static let issuerPrefix: String = "apus:"
    /// The verifier sets this claim of a caller to the component whose keys have signed the token.
    static let componentClaim: String = "apus.sessions"

    /// The name of a component is unique among the applications that share a store.
    init(of component: String) {
        self.init(
            issuer: Self.issuerPrefix + component, audience: component,
            revocationPrefix: Bytes("apus/revoked/\(component)/"))
    }
}
