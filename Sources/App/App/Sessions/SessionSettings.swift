public import ApusPrimitives
public import ApusSecurity

/// The claims, lifetimes and hooks of a `SessionIssuer`.
public struct SessionSettings: Sendable {
    let issuer: String
    let audience: String
    let revocationPrefix: Bytes
    var users: UserNamespace = .whole
    /// Whether OAuth clients are callers too, so that no user may have an ID of their form.
    var hasClients: Bool = false
    /// The cookies that a logout deletes.
    var cookies: [String] = []
    /// The view of this process's verifier, which learns of each logout before its response is sent.
    var localRevocations: Revocations?
    /// The claim `client_id` of a login's tokens. The default is the audience.
    public var clientID: String
    /// Returns the lifetimes of tokens. It is called for each response, so that a setting can change them.
    public var lifetimes: @Sendable () -> TokenLifetimes = { TokenLifetimes() }
    /// The time after a refresh in which repeating it gets new tokens, instead of ending the session as a reuse.
    ///
    /// It is 30 seconds with `ComponentContext.sessions`, and otherwise zero.
    public var refreshGrace: Duration = .zero
    /// Returns the age at which a signing key is replaced: at least 600 seconds, and 30 days by default.
    public var keyRotationSeconds: @Sendable () -> Int64 = { 30 * 86_400 }
    /// Encrypts new signing keys in the database. It should be long and random, and all replicas need the same one.
    public var keySecret: SecretValue?
    /// Returns public keys that are published with the issuer's own, such as those of other sites.
    public var furtherKeys: @Sendable () async throws -> [JSONWebKeySet.Key] = { [] }
    /// Runs at least once before a revocation is published, and fails the attempt if it throws.
    ///
    /// `until` is the expiry of the session's access tokens, in milliseconds since 1970.
    public var beforeRevocation: @Sendable (_ sessionID: String, _ until: Int64) async throws -> Void = { _, _ in }

    /// Creates settings with the default lifetimes.
    ///
    /// - Parameters:
    ///   - issuer: the claim `iss` of a login's tokens.
    ///   - audience: the claim `aud` of all tokens, and the realm in `WWW-Authenticate`; without quotes or backslashes.
    ///   - revocationPrefix: the prefix of the verifiers' `Revocations`.
    public init(issuer: String, audience: String, revocationPrefix: Bytes) {
        self.issuer = issuer
        self.audience = audience
        self.revocationPrefix = revocationPrefix
        clientID = audience
    }
}
