public import ApusSecurity

/// The rules of a `TokenVerifier`, beyond the signature and the standard claims.
public struct TokenSettings: Sendable {
    /// The sessions that have ended. If it is set, every token needs the claim `sid`.
    public var revocations: Revocations?
    /// Whether an anonymous sign-in of Supabase or Firebase names a user. By default, its caller is `anonymous`.
    public var allowsAnonymousUsers: Bool = false
    /// Returns the caller for verified claims and their `sid`, or `anonymous` if they name no user. It may throw `TokenError`.
    public var identify: @Sendable (JWTClaims, _ sessionID: String?) throws -> Caller = { claims, _ in
        guard let user = claims.subject, !user.isEmpty else { return .anonymous }
        return Caller(user: user, scopes: claims.scopes, claims: claims.texts)
    }

    /// Creates settings that accept the subject of any valid token.
    public init() {}
}
