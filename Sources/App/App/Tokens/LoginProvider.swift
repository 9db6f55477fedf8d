import ApusPrimitives
import ApusSecurity

/// A source of the tokens that an application accepts, for `App.login`.
///
/// The start fails unless the IDs of the sources cannot collide: all but one need a `userPrefix` or `sharingUsers()`, and no
/// prefix may begin with another. The source without a prefix cannot name an ID that begins with another's.
public struct LoginProvider: Sendable {
    typealias Verify = @Sendable (String, ComponentEnvironment) async throws -> Caller?

    /// The rules for the JSON Web Tokens that one set of keys signs.
    struct Issuer: Sendable {
        let names: [String]
        let audiences: [String]
        var scopeClaims: [String] = ["scope", "scp"]
        var allowsAnonymousUsers: Bool = false
        /// True for `APUS_JWT_ISSUER`, whose tokens need `aud`, have no nested claims, and never name a machine.
        var isFromVariable: Bool = false
        /// Nil unless the tokens belong to the application's own sessions. The first of `names` is then that of logins.
        var sessions: Sessions?
        let loadKeys: @Sendable (ComponentEnvironment) async throws -> JSONWebKeySet

        var component: (any Component.Type)? { sessions?.component }
    }

    /// The facts about the application's own sessions that their issuer and all verifiers share.
    struct Sessions: Sendable {
        let component: any Component.Type
        let settings: SessionSettings
        let oauthURL: (@Sendable (AppContext) throws -> PublicURL)?
        let partitionsReadStore: Bool
    }

    var issuer: Issuer?
    var verify: Verify?
    var userPrefix: String = ""
    var sharesUsers: Bool = false
    var places: [TokenPlace] = []

    /// Accepts the sessions of a component that calls `app.sessions()`, until they end.
    ///
    /// - Parameters:
    ///   - issuer: the claim `iss` of a login's tokens. The default is `apus:COMPONENT`.
    ///   - audience: the claim `aud` of all tokens, without quotes or backslashes. The default is the component's name.
    ///   - revocationPrefix: precedes the ID of an ended session in the store. The default is `apus/revoked/COMPONENT/`.
    ///   - oauthIssuer: the `PublicURL` of the component's `OAuthRoutes`, if it has them.
    ///   - oauthURL: returns that URL instead, if only the running process knows it.
    ///   - partitionsReadStore: with false, a process that runs partitions does not read the store for each request. It
    ///     then learns of a logout in another process a moment after the response.
    ///   - userPrefix: precedes the ID of a session's user in `Caller.user`. The `SessionIssuer` takes IDs without it.
    public static func sessions(
        of component: any Component.Type, issuer: String? = nil, audience: String? = nil,
        revocationPrefix: String? = nil, oauthIssuer: String? = nil,
        oauthURL: (@Sendable (AppContext) throws -> PublicURL)? = nil, partitionsReadStore: Bool = true,
        userPrefix: String = ""
    ) -> LoginProvider {
        let standard: SessionSettings = SessionSettings(of: component.name)
        var settings = SessionSettings(
            issuer: issuer ?? standard.issuer, audience: audience ?? standard.audience,
            revocationPrefix: revocationPrefix.map { Bytes($0) } ?? standard.revocationPrefix)
        settings.hasClients = oauthIssuer != nil || oauthURL != nil
        let sessions = Sessions(
            component: component, settings: settings, oauthURL: oauthURL, partitionsReadStore: partitionsReadStore)
        let names: [String] = [settings.issuer, oauthIssuer].compactMap(\.self)
        return LoginProvider(
            issuer: Issuer(names: names, audiences: [settings.audience], sessions: sessions) {
                let keys: String = try await Peer(component.name, key: nil, from: $0).call(SessionIssuer.keysMethod)
                return try JSONCoding.decode(JSONWebKeySet.self, from: Array(keys.utf8))
            }, userPrefix: userPrefix)
    }

    /// Accepts the JSON Web Tokens of an OpenID Connect issuer.
    ///
    /// - Parameters:
    ///   - issuer: exactly the claim `iss`, including any final slash. Google's also matches without its scheme.
    ///   - audiences: a token must have one of them in `aud`, or in `client_id` if it has no `aud`.
    ///   - keys: the URL or the file of the key set; nil finds it through the issuer's metadata.
    ///   - scopeClaims: the claims whose values are the caller's scopes. A dot reaches into an object.
    ///   - userPrefix: precedes `sub` in `Caller.user`, so that the users of two providers cannot have the same ID.
    ///   - allowsAnonymousUsers: whether an anonymous sign-in of Supabase or Firebase names a user, or counts as no token.
    public static func oidc(
        issuer: String, audiences: [String], keys: String? = nil, scopeClaims: [String] = ["scope", "scp"],
        userPrefix: String = "", allowsAnonymousUsers: Bool = false
    ) -> LoginProvider {
        let rules = Issuer(
            names: [issuer], audiences: audiences, scopeClaims: scopeClaims, allowsAnonymousUsers: allowsAnonymousUsers
        ) { _ in
            guard Simulation.world == nil else { throw AppError("an exploration has no network") }
            return try await KeySetLocation(keys, of: issuer).load()
        }
        return LoginProvider(issuer: rules, userPrefix: userPrefix)
    }

    /// Passes the tokens of no declared issuer to `verify`, in each component that a request reaches.
    ///
    /// It returns nil for a token that it does not know, and throws `Problem.unauthorized` for an invalid one.
    ///
    /// - Parameter userPrefix: precedes the subject of the returned caller in `Caller.user`.
    public static func verifier(
        userPrefix: String = "", _ verify: @escaping @Sendable (_ token: String) async throws -> Caller?
    ) -> Self {
        LoginProvider(verify: { token, _ in try await verify(token) }, userPrefix: userPrefix)
    }

    /// Is like `verifier(userPrefix:_:)`, with a client for the component that knows the tokens, such as API keys in its database.
    public static func verifier(
        calling component: any Component.Type, userPrefix: String = "",
        _ verify: @escaping @Sendable (_ token: String, Peer) async throws -> Caller?
    ) -> Self {
        LoginProvider(
            verify: { try await verify($0, Peer(component.name, key: component.partitionKey, from: $1)) },
            userPrefix: userPrefix)
    }

    /// Declares that this source names the users of the others, so that an equal ID is the same user.
    ///
    /// It can then act as any user. Use it only where nobody can choose an ID, as for the API keys of existing users.
    public func sharingUsers() -> LoginProvider {
        var provider: LoginProvider = self
        provider.sharesUsers = true
        return provider
    }

    /// Declares where clients send the tokens of this source, besides `Authorization: Bearer`, which always works.
    ///
    /// A place does not restrict its tokens to this source: the token of a request is checked alike wherever it was.
    public func sent(in places: TokenPlace...) -> LoginProvider {
        var provider: LoginProvider = self
        provider.places += places
        return provider
    }
}

extension [LoginProvider] {
    /// The places besides `Authorization: Bearer`, each once, in the order of their declaration.
    var tokenPlaces: [TokenPlace] {
        var seen: Set<String> = [TokenPlace.authorization(scheme: "Bearer").description.lowercased()]
        return flatMap(\.places).filter {
            seen.insert($0.kind == .cookie ? $0.description : $0.description.lowercased()).inserted
        }
    }
}

extension App {
    static var tokenPlaces: [TokenPlace] { login.tokenPlaces }
}

extension KeySetLocation {
    init(_ keys: String?, of issuer: String) {
        self = keys.map { $0.contains("://") ? .url($0) : .file($0) } ?? .issuer(JWTRules.names(ofIssuer: issuer)[0])
    }
}
