import ApusText
import Foundation

/// The logic of an OAuth 2.1 authorization server. The caller provides HTTP, the login and the storage.
///
/// It is stateless, so any instance can handle any step. Its methods throw `OAuthError` or the store's errors. Their
/// `authorization` parameter takes the values of the request's `Authorization` headers.
public struct AuthorizationServer: Sendable {
    static let codeSeconds: Int64 = 60

    public let issuer: String
    let audience: String
    let store: any AuthorizationStore
    let keys: SigningKeys
    let verifier: JWTVerifier
    let clock: WallClock
    let lifetimes: @Sendable () -> TokenLifetimes

    /// - Parameters:
    ///   - issuer: the origin under which clients know the server, such as `https://shop.example`.
    ///   - audience: the audience of all access tokens.
    ///   - lifetimes: called for each token response. An access token lasts at most `maxOAuthAccessSeconds`.
    public init(
        issuer: String, audience: String, store: any AuthorizationStore, keys: SigningKeys, clock: WallClock = .system,
        lifetimes: @escaping @Sendable () -> TokenLifetimes = { TokenLifetimes() }
    ) {
        (self.issuer, self.audience, self.store, self.keys) = (issuer, audience, store, keys)
        self.clock = clock
        self.lifetimes = {
            let wanted: TokenLifetimes = lifetimes()
            return TokenLifetimes(
                accessSeconds: min(wanted.accessSeconds, TokenLifetimes.maxOAuthAccessSeconds),
                refreshSeconds: wanted.refreshSeconds)
        }
        let published = PublishedKeys { try await keys.published() }
        verifier = JWTVerifier(issuer: issuer, audiences: [audience], keys: published, clock: clock)
    }

    /// Validates a request to the authorization endpoint. Call it before showing the login page, and when it is posted.
    package func authorizationRequest(_ form: OAuthForm) async throws -> AuthorizationRequest {
        guard let client = try await client(form.required("client_id")) else {
            throw OAuthError(.invalidRequest, "client_id is not registered.")
        }
        return try AuthorizationRequest(form, of: client, issuer: issuer)
    }

    /// Issues a code, once `user` has logged in and agreed.
    ///
    /// - Returns: where to send the browser, with the status 303.
    public func approve(_ request: AuthorizationRequest, as user: String) async throws -> String {
        let secret = Secrets.newToken()
        let code = AuthorizationCode(
            grant: newGrant(to: request.client, subject: user, scopes: request.scopes),
            expiresAt: clock.milliseconds + Self.codeSeconds * 1000, issuer: issuer,
            redirectURI: request.reply.redirectURI, challenge: request.challenge)
        try await store.save(code, key: Self.key(secret, of: request.client))
        return request.reply.location([("code", secret)])
    }

    func newGrant(to client: OAuthClient, subject: String, scopes: [String]) -> OAuthGrant {
        OAuthGrant(id: Base64URL.encode(Secrets.randomBytes(16)), clientID: client.id, subject: subject, scopes: scopes)
    }

    /// The store key includes the client ID, so that no client can look up another's codes or refresh tokens.
    static func key(_ secret: String, of client: OAuthClient) -> String { "\(client.id):\(Secrets.digest(secret))" }

    func client(_ id: String) async throws -> OAuthClient? {
        OAuthClient.isID(id) ? try await store.client(id) : nil
    }

    /// Authenticates a client (RFC 6749, 2.3). A public client sends only its ID.
    func authenticate(_ form: OAuthForm, _ authorization: [String]) async throws -> OAuthClient {
        let failure = OAuthError(.invalidClient, "The client is unknown, or its secret is wrong.")
        var (id, secret) = (try form.value("client_id"), try form.value("client_secret"))
        let basics: [String] = authorization.filter { AuthorizationHeader.credentials(in: $0, scheme: "basic") != nil }
        if let basic = basics.first {
            let parts: [String]? = AuthorizationHeader.basicCredentials(in: basic).map { pair in
                [pair.user, pair.password].compactMap { URLCoding.decodeField($0) }
            }
            guard let parts, parts.count == 2 else { throw failure }
            guard basics.count == 1, secret == nil, id ?? parts[0] == parts[0] else {
                throw OAuthError(.invalidRequest, "The client authenticates in more than one way.")
            }
            (id, secret) = (parts[0], parts[1].isEmpty ? nil : parts[1])
        }
        // Comparing digests leaks nothing about the secret through timing.
        guard let id, let client = try await client(id), client.secretDigest == secret.map(Secrets.digest) else {
            throw failure
        }
        return client
    }
}
