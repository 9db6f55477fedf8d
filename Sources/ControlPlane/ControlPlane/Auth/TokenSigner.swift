import ApusEtcdAPI
import ApusGRPC
import ApusJSON
import ApusPrimitives
import ApusSecurity
import ApusText
import Foundation

/// Issues and verifies JWTs with etcd's claims: `username`, `revision` (the auth revision at login) and `exp`.
struct TokenSigner: Sendable {
    private struct Claims: Encodable {
        var username: String
        var revision: UInt64
        var exp: Int64
    }

    /// Like etcd, they allow no clock skew, need no expiry, and accept a token in the second of its expiry.
    private static let rules: JWTRules = {
        var rules = JWTRules(issuers: nil, audiences: nil)
        rules.requiresExpiry = false
        rules.secondsBeforeStart = 0
        rules.secondsAfterExpiry = 1
        return rules
    }()

    private let method: SignedTokens.Method
    private let key: TokenKey
    private let ttlSeconds: Double
    private let now: @Sendable () -> Date

    /// - Throws: `ControlPlaneError` `.badSettings`, for an invalid or unreadable key.
    init(_ tokens: SignedTokens, now: @escaping @Sendable () -> Date = { Date() }) throws(ControlPlaneError) {
        method = tokens.method
        ttlSeconds = Double(tokens.ttl.milliseconds) / 1_000
        self.now = now
        do {
            key = try TokenKey(
                tokens.method, privateKey: try tokens.privateKeyFile.map { try Data(contentsOf: URL(filePath: $0)) },
                publicKey: try tokens.publicKeyFile.map { try Data(contentsOf: URL(filePath: $0)) })
        } catch {
            let files = [tokens.privateKeyFile, tokens.publicKeyFile].compactMap(\.self).joined(separator: ", ")
            throw ControlPlaneError(
                .badSettings, "invalid key for \(method.rawValue) tokens (\(files))",
                cause: error)
        }
    }

    func token(for caller: Caller) throws(EtcdError) -> String {
        guard let sign = key.sign else { throw .verifyOnly }
        let claims = Claims(
            username: caller.user, revision: caller.authRevision,
            exp: Int64(now().timeIntervalSince1970 + ttlSeconds))
        do {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            let parts: [Data] = [
                try encoder.encode(["alg": method.rawValue, "typ": "JWT"]), try encoder.encode(claims),
            ]
            let content: String = parts.map { Base64URL.encode($0) }.joined(separator: ".")
            return content + "." + Base64URL.encode(try sign(Data(content.utf8)))
        } catch {
            throw EtcdError(.unknown, "auth: cannot sign a token: \(error)")
        }
    }

    /// Verifies a token and returns its user. Throws `.invalidAuthToken` if the token is invalid or has expired.
    func caller(of token: String) throws(EtcdError) -> Caller {
        let now = Int64(now().timeIntervalSince1970)
        guard
            let (claims, members) = try? JWTVerifier.verify(
                token, key: key.verifying, algorithm: method.rawValue, rules: Self.rules, atSeconds: now),
            claims.issuedAt ?? now <= now, let user = members["username"]?.stringValue,
            let revision = Self.revision(in: members["revision"])
        else { throw .invalidAuthToken }
        return Caller(user: user, authRevision: revision)
    }

    /// Other software that signs tokens may write a fraction.
    private static func revision(in claim: JSONValue?) -> UInt64? {
        switch claim {
        case .integer(let number)?: UInt64(exactly: number)
        case .number(let number)?: UInt64(exactly: number.rounded(.down))
        default: nil
        }
    }
}

extension EtcdError {
    /// The status is `.unknown` because etcd gives this error no specific gRPC code.
    static let verifyOnly = EtcdError(.unknown, "auth: token signing attempted with verify-only key")
}
