/// The state that an authorization server's instances share. Every read must see all earlier writes of all instances.
///
/// Codes and refresh tokens are stored under a `key`, from which they cannot be recovered.
public protocol AuthorizationStore: Sendable {
    func client(_ id: String) async throws -> OAuthClient?

    /// Stores a code. Keep it for a while after it expires, so that a replay is detected.
    func save(_ code: AuthorizationCode, key: String) async throws

    func code(_ key: String) async throws -> (code: AuthorizationCode, isUsed: Bool)?

    /// In one transaction: marks the code as used, and begins `grant` with its first refresh token.
    ///
    /// - Returns: false if the code was used already, or is gone.
    func redeem(code key: String, for grant: OAuthGrant, refreshKey: String, expiry: TokenLifetimes.Expiry) async throws
        -> Bool

    /// Nil if it is unknown, or its grant has ended. `expiresAt` is in milliseconds since 1970.
    func refreshToken(_ key: String) async throws -> (grant: OAuthGrant, expiresAt: Int64, isUsed: Bool)?

    /// In one transaction: marks the refresh token as used, and adds its successor.
    ///
    /// - Returns: false if it was used already, or its grant has ended.
    func rotate(refreshToken key: String, to next: String, expiry: TokenLifetimes.Expiry) async throws -> Bool

    /// Ends a grant with all its tokens. A grant of client credentials was never stored: remember its end for
    /// `TokenLifetimes.maxOAuthAccessSeconds`.
    func end(grant id: String) async throws

    /// Returns whether a grant has ended; false for an unknown grant.
    func hasEnded(grant id: String) async throws -> Bool
}

/// The access that a client has been granted, and on whose behalf. Ending it revokes all of its tokens.
public struct OAuthGrant: Codable, Hashable, Sendable {
    /// The `sid` of its access tokens.
    public let id: String
    public let clientID: String
    /// The user, or the client when it acts as itself.
    public let subject: String
    public let scopes: [String]

    public init(id: String, clientID: String, subject: String, scopes: [String]) {
        (self.id, self.clientID, self.subject, self.scopes) = (id, clientID, subject, scopes)
    }
}

/// A user's consent that the client has yet to redeem. Its `Codable` form is stable, for storage.
public struct AuthorizationCode: Codable, Hashable, Sendable {
    public let grant: OAuthGrant
    /// Milliseconds since 1970.
    public let expiresAt: Int64
    let issuer: String
    let redirectURI: String
    let challenge: String
}
