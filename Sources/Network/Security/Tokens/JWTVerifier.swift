/// Verifies JSON Web Tokens against the keys that their issuer publishes (RFC 7519, 7.2; RFC 8725).
///
/// It verifies a token's signature once, and checks its key, claims and expiry on every use. Copies share the cache.
public struct JWTVerifier: Sendable {
    /// The clock skew that is allowed before a token counts as not yet valid.
    static let clockSkewSeconds: Int64 = 5
    /// How many keys are tried for a token that names none.
    static let maxCandidates = 8
    static let maxCheckedBytes = 8 << 20

    /// A class, so that a lookup retains one object instead of twenty strings.
    private final class Checked: Sendable {
        let header: JSONWebToken.Header
        let key: JSONWebKeySet.Key
        let claims: JWTClaims

        init(header: JSONWebToken.Header, key: JSONWebKeySet.Key, claims: JWTClaims) {
            self.header = header
            self.key = key
            self.claims = claims
        }
    }

    /// The accepted issuer names, all of which use the same keys.
    public var issuers: [String]
    /// The accepted audiences. A token must name one of them.
    public var audiences: [String]
    public var algorithms = SignatureAlgorithm.allCases
    /// Whether the header must have `typ: at+jwt` (RFC 9068) and a `kid`.
    public var requiresAccessTokenHeader = false
    private let keys: PublishedKeys
    private let clock: WallClock
    private let checked = CheckedTokens<Checked>(maxBytes: maxCheckedBytes)

    public init(issuer: String, audiences: [String], keys: PublishedKeys, clock: WallClock = .system) {
        (issuers, self.audiences, self.keys, self.clock) = ([issuer], audiences, keys, clock)
    }

    /// - Throws: `TokenError`, or `PublishedKeys.Unavailable` if the keys cannot be fetched.
    public func verify(_ text: String) async throws -> JWTClaims {
        if let claims = try remembered(text) { return claims }
        let token = try JSONWebToken(text)
        guard let issuer = token.claimedIssuer, issuers.contains(issuer) else { throw TokenError.issuer }
        try check(token.header)
        let key = try await keys.signer(of: token)
        let claims = try JWTClaims(token.payload)
        try check(claims)
        checked.remember(text, Checked(header: token.header, key: key, claims: claims))
        return claims
    }

    /// Checks a cached token without waiting or verifying its signature. Returns nil if `verify` is needed.
    package func remembered(_ text: String) throws(TokenError) -> JWTClaims? {
        guard let known = checked[text], keys.holds(known.key) else { return nil }
        try check(known.header)
        try check(known.claims)
        return known.claims
    }

    private func check(_ header: JSONWebToken.Header) throws(TokenError) {
        guard algorithms.contains(where: { $0.rawValue == header.algorithm }) else {
            throw .algorithm(notAmong: algorithms)
        }
        guard header.critical == nil, !requiresAccessTokenHeader || header.isAccessToken else { throw .type }
        guard !requiresAccessTokenHeader || header.keyID != nil else { throw .unknownKey }
    }

    private func check(_ claims: JWTClaims) throws(TokenError) {
        let now = clock.seconds
        guard issuers.contains(claims.issuer) else { throw .issuer }
        guard claims.audiences.contains(where: audiences.contains) else { throw .audience }
        guard now < claims.expiresAt else { throw .expired }
        guard claims.notBefore ?? 0 <= now + Self.clockSkewSeconds else { throw .notYetValid }
    }
}
