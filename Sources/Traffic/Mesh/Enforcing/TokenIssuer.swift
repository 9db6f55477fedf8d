import ApusAuthorization
import ApusPrimitives
import ApusResilience
import ApusSecurity
import ApusText
import Foundation
import Logging

/// Verifies tokens by one of the `jwtRules`. Like Istio and unlike `JWTVerifier`, it requires no expiry or audience.
final class TokenIssuer: Sendable {
    /// The claims and headers that a valid token adds to its request.
    struct Verified: Sendable {
        let claims: TokenClaims
        let headers: [MeshVerdict.Admission.Header]
        fileprivate let key: JSONWebKeySet.Key
        fileprivate let validity: (from: Double, until: Double)
    }

    /// The token is valid, but anybody can get one like it without an account.
    struct AnonymousSignInError: Error {}

    /// The same tolerance as in Envoy.
    static let clockSkewSeconds = 60.0
    static let maxCheckedBytes = 256 << 10

    let rule: TokenRule
    let policy: String
    private let keys: PublishedKeys
    private let checked = CheckedTokens<Verified>(maxBytes: maxCheckedBytes)
    private let clock: WallClock

    /// - Parameter previous: earlier verifiers. Keys from the same source are reused, since the issuer may be down now.
    init(
        _ rule: TokenRule, policy: String, after previous: [TokenIssuer], time: TimeSource, clock: WallClock,
        logger: Logger
    ) {
        (self.rule, self.policy, self.clock) = (rule, policy, clock)
        let lastWarning = Locked(String?.none)
        keys =
            previous.first { $0.rule.keys == rule.keys && $0.rule.timeout == rule.timeout }?.keys
            ?? PublishedKeys(timeout: rule.timeout, time: time) {
                do {
                    let set = try await rule.keys.load()
                    lastWarning.withLock { $0 = nil }
                    return set
                } catch {
                    let text = "cannot fetch the keys for \(policy); check its issuer and jwksUri: \(error)"
                    if lastWarning.withLock({ exchange(&$0, with: text) }) == nil { logger.warning("\(text)") }
                    throw error
                }
            }
    }

    /// Returns a token from the cache; nil unless its signature has been checked and it is still valid.
    func remembered(_ text: String) -> Verified? {
        checked[text].flatMap { keys.holds($0.key) && rejection(of: $0) == nil ? $0 : nil }
    }

    /// - Throws: `TokenError`, `AnonymousSignInError`, `PublishedKeys.Unavailable`.
    func verify(_ text: String) async throws -> Verified {
        if let known = remembered(text) { return known }
        let token = try JSONWebToken(text)
        guard rule.issuer == nil || rule.issuer == token.claimedIssuer else { throw TokenError.issuer }
        let key = try await keys.signer(of: token)
        guard let members = try? JSONDecoder().decode([String: TokenClaims.Value].self, from: Data(token.payload))
        else {
            throw TokenError.malformed
        }
        func seconds(_ name: String) throws -> Double? {
            guard let value = members[name] else { return nil }
            guard case .number(let number) = value else { throw TokenError.malformed }
            return number
        }
        let audiences = if case .list(let list) = members["aud"] { list } else { [members["aud"] ?? .null] }
        guard rule.audiences.isEmpty || rule.audiences.contains(where: { audiences.contains(.text($0)) }) else {
            throw TokenError.audience
        }
        var claims = TokenClaims(members)
        let isGuest: Bool = JWTClaims.isAnonymousSignIn(
            supabase: claims[["is_anonymous"]]?.printed, firebase: claims[["firebase", "sign_in_provider"]]?.printed)
        if isGuest, !rule.allowsAnonymousUsers { throw AnonymousSignInError() }
        let headers = headers(for: claims, payload: token.payload)
        for name in rule.spaceDelimitedClaims { claims.split(Self.path(of: name, in: claims)) }
        let validity = (try seconds("nbf") ?? -.infinity, try seconds("exp") ?? .infinity)
        let verified = Verified(claims: claims, headers: headers, key: key, validity: validity)
        if let error = rejection(of: verified) { throw error }
        checked.remember(text, verified)
        return verified
    }

    private func rejection(of token: Verified) -> TokenError? {
        let now = Double(clock.seconds)
        if now > token.validity.until + Self.clockSkewSeconds { return .expired }
        return now < token.validity.from - Self.clockSkewSeconds ? .notYetValid : nil
    }

    private func headers(for claims: TokenClaims, payload: [UInt8]) -> [MeshVerdict.Admission.Header] {
        var values = rule.claimHeaders.compactMapValues { claims[Self.path(of: $0, in: claims)]?.printed }
        if let name = rule.payloadHeader { values[name] = Base64URL.encode(payload) }
        return values.sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) }
    }

    /// Splits a name into nested claims at its dots, unless the token has a claim with the whole name, such as a URL.
    private static func path(of name: String, in claims: TokenClaims) -> [String] {
        claims[[name]] == nil ? name.split(separator: ".").map(String.init) : [name]
    }
}

extension TokenClaims.Value {
    /// The value as a header can carry it; nil unless it is a printable text, an integer or a Boolean.
    fileprivate var printed: String? {
        switch self {
        case .text(let text): text.utf8.contains { $0 < 0x20 || $0 == 0x7F } ? nil : text
        case .number(let number): Int64(exactly: number).map { "\($0)" }
        case .bool(let value): "\(value)"
        default: nil
        }
    }
}

extension TokenRule.Keys {
    fileprivate func load() async throws -> JSONWebKeySet {
        switch self {
        case .inline(let json): try JSONDecoder().decode(JSONWebKeySet.self, from: Data(json.utf8))
        case .url(let url): try await KeySetLocation.url(url).load()
        case .discovered(let issuer): try await KeySetLocation.issuer(issuer).load()
        }
    }
}
