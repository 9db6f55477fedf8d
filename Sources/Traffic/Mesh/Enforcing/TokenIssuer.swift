import ApusAuthorization
import ApusJSON
import ApusPrimitives
import ApusResilience
import ApusSecurity
import ApusText
import Foundation
import Logging

/// Verifies tokens by one of the `jwtRules`. Like Istio, it requires no expiry or audience.
final class TokenIssuer: Sendable {
    /// The claims and headers that a valid token adds to its request.
    struct Verified: Sendable {
        let claims: TokenClaims
        let headers: [MeshVerdict.Admission.Header]
        fileprivate let token: JWTVerifier.Verified
    }

    /// The token is valid, but anybody can get one like it without an account.
    struct AnonymousSignInError: Error {}

    /// The same tolerance as in Envoy.
    static let clockSkewSeconds: Int64 = 60
    static let maxCheckedBytes = 256 << 10

    let rule: TokenRule
    let policy: String
    private let tokens: JWTVerifier
    private let checked = CheckedTokens<Verified>(maxBytes: maxCheckedBytes)

    /// - Parameter previous: earlier verifiers. Keys from the same source are reused, since the issuer may be down now.
    init(
        _ rule: TokenRule, policy: String, after previous: [TokenIssuer], time: TimeSource, clock: WallClock,
        logger: Logger
    ) {
        self.rule = rule
        self.policy = policy
        let lastWarning = Locked(String?.none)
        let keys: PublishedKeys =
            previous.first { $0.rule.keys == rule.keys && $0.rule.timeout == rule.timeout }?.tokens.keys
            ?? PublishedKeys(timeout: rule.timeout, time: time) {
                do {
                    let set = try await rule.keys.load()
                    lastWarning.withLock { $0 = nil }
                    return set
                } catch {
                    let text =
                        "cannot fetch the keys for \(policy); check its issuer and jwksUri: \(ErrorText.describe(error))"
                    if lastWarning.withLock({ exchange(&$0, with: text) }) == nil { logger.warning("\(text)") }
                    throw error
                }
            }
        var rules = JWTRules(
            issuers: rule.issuer.map { [$0] }, audiences: rule.audiences.isEmpty ? nil : rule.audiences)
        rules.requiresExpiry = false
        rules.requiresStandardTypes = false
        rules.secondsBeforeStart = Self.clockSkewSeconds
        // Envoy accepts a token in the last second of its tolerance too.
        rules.secondsAfterExpiry = Self.clockSkewSeconds + 1
        tokens = JWTVerifier(rules, keys: keys, clock: clock)
    }

    /// Returns a token from the cache; nil unless its signature has been checked and it is still valid.
    func remembered(_ text: String) -> Verified? {
        checked[text].flatMap { (try? tokens.recheck($0.token)) == true ? $0 : nil }
    }

    /// - Throws: `TokenError`, `AnonymousSignInError`, `PublishedKeys.Unavailable`.
    func verify(_ text: String) async throws -> Verified {
        if let known = remembered(text) { return known }
        let parsed = try JSONWebToken(text)
        let (token, members) = try await tokens.verify(parsed)
        if token.claims.isAnonymousSignIn, !rule.allowsAnonymousUsers { throw AnonymousSignInError() }
        var claims = TokenClaims(members.mapValues { TokenClaims.Value($0) })
        let headers = headers(for: claims, payload: parsed.payload)
        for name in rule.spaceDelimitedClaims { claims.split(Self.path(of: name, in: claims)) }
        let verified = Verified(claims: claims, headers: headers, token: token)
        checked.remember(text, verified)
        return verified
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
    fileprivate init(_ json: JSONValue) {
        self =
            switch json {
            case .string(let text): .text(text)
            case .integer(let number): .number(Double(number))
            case .number(let number): .number(number)
            case .bool(let value): .bool(value)
            case .array(let values): .list(values.map { Self($0) })
            case .object(let members): .object(members.mapValues { Self($0) })
            case .null: .null
            }
    }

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
