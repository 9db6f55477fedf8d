import ApusApp
import ApusCache
import ApusCluster
import ApusSecurity

extension TokenVerifier {
    /// Creates a verifier with the shop's rules.
    ///
    /// - Parameter publicURL: the issuer of OAuth tokens; nil accepts none.
    convenience init(keys: PublishedKeys, revocations: Revocations, clock: WallClock, publicURL: PublicURL? = nil) {
        var tokens = JWTVerifier(issuer: ShopTokens.issuer, audiences: [ShopTokens.audience], keys: keys, clock: clock)
        tokens.algorithms = [.es256]
        tokens.requiresAccessTokenHeader = true
        var settings = TokenSettings()
        settings.realm = "shop"
        settings.revocations = revocations
        if let publicURL { settings.furtherIssuer = { try await publicURL.text } }
        settings.grantsAllScopesByDefault = true
        settings.identify = { claims, sessionID in
            guard let user = claims.subject, Identifiers.isRecordID(user), let sessionID,
                Identifiers.isRecordID(sessionID)
            else { throw TokenError.malformed }
            if claims.clientID == user { return .anonymous }
            // Scopes limit only an OAuth client, and not the user's own login.
            let scopes = claims.issuer == ShopTokens.issuer ? nil : claims.scopes ?? []
            return Caller(user: user, scopes: scopes, claims: claims.texts)
        }
        self.init(tokens, settings: settings)
    }
}

/// The verifier that the partitions of a process share. It outlives them, so a takeover needs no new keys.
struct StandbyVerifier: Sendable {
    static let dependency: Dependency<StandbyVerifier> = Dependency("standby") { app in
        let keys = StandbyKeys { [auth = app.peer(Auth.self)] in try await auth.call(AuthRPC.keys, NoContent()) }
        let revocations = Revocations(
            store: app.store, prefix: ShopTokens.revocationPrefix, readsStore: false, logger: app.logger)
        let verifier = TokenVerifier(
            keys: PublishedKeys { try await keys.load() }, revocations: revocations, clock: app.clock,
            publicURL: try app.cluster.publicURL)
        return StandbyVerifier(keys: keys, verifier: verifier)
    }

    let keys: StandbyKeys
    let verifier: TokenVerifier
}

extension ComponentContext {
    /// Returns a verifier, whose services this instance or its process runs.
    ///
    /// - Parameter keys: nil fetches them from `Auth`.
    func verifier(keys: (@Sendable () async throws -> JSONWebKeySet)? = nil) throws -> TokenVerifier {
        if partition != nil { return try dependency(StandbyVerifier.dependency).verifier }
        var cached: (@Sendable (String) async throws -> Bool?)?
        if let cache = try dependency(ShopCaches.dependency).revokedSessions {
            cached = { try await cache.value(for: $0) }
        }
        let auth: Peer = optionalPeer(Auth.self)
        let verifier = TokenVerifier(
            keys: PublishedKeys {
                if let keys { try await keys() } else { try await auth.call(AuthRPC.keys, NoContent()) }
            },
            revocations: Revocations(store: store, prefix: ShopTokens.revocationPrefix, cache: cached, logger: logger),
            clock: clock, publicURL: try cluster.publicURL)
        run(verifier.services)
        return verifier
    }
}
