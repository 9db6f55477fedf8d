import ApusApp
import ApusCache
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
            else { throw TokenRefusal.malformed }
            if claims.clientID == user { return .anonymous }
            // Scopes limit only an OAuth client, and not the user's own login.
            let scopes = claims.issuer == ShopTokens.issuer ? nil : claims.scopes ?? []
            return Caller(user: user, scopes: scopes, claims: claims.texts)
        }
        self.init(tokens, settings: settings)
    }
}

extension ShopPlatform {
    /// Returns a verifier, whose services this instance or its process runs.
    ///
    /// - Parameter keys: nil fetches them from the auth service.
    func verifier(keys: PublishedKeys? = nil) -> TokenVerifier {
        if let sharedVerifier { return sharedVerifier }
        var cached: (@Sendable (String) async throws -> Bool?)?
        if let cache = caches.revokedSessions { cached = { try await cache.value(for: $0) } }
        let verifier = TokenVerifier(
            keys: keys ?? PublishedKeys { [client] in try await client.signingKeys() },
            revocations: Revocations(store: store, prefix: ShopTokens.revocationPrefix, cache: cached, logger: logger),
            clock: clock, publicURL: publicURL)
        app.run(verifier.services)
        return verifier
    }
}
