import ApusEtcdAPI
import ApusGRPC
import ApusPrimitives
import ApusText
import Foundation

/// Issues and verifies JWTs with etcd's claims: `username`, `revision` (the auth revision at login) and `exp`.
struct TokenSigner: Sendable {
    private struct Header: Codable {
        var alg: String
        var typ: String?
    }

    /// A JWT's payload. The numbers are `Double`s, because other software that signs tokens may write fractions.
    private struct Claims: Codable {
        var username: String
        var revision: Double
        var exp: Double?
        var nbf: Double?
        var iat: Double?
    }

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
            username: caller.user, revision: Double(caller.authRevision),
            exp: (now().timeIntervalSince1970 + ttlSeconds).rounded(.down))
        do {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            let content =
                try encoder.encode(Header(alg: method.rawValue, typ: "JWT")).base64URL + "."
                + encoder.encode(claims).base64URL
            return content + "." + (try sign(Data(content.utf8)).base64URL)
        } catch {
            throw EtcdError(.unknown, "auth: cannot sign a token: \(error)")
        }
    }

    /// Verifies a token and returns its user. Throws `.invalidAuthToken` if the token is invalid or has expired.
    func caller(of token: String) throws(EtcdError) -> Caller {
        let parts = token.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 3, let signature = Data(base64URL: parts[2]),
            let header: Header = Self.decode(parts[0]), header.alg == method.rawValue,
            key.isSigned(Data("\(parts[0]).\(parts[1])".utf8), signature),
            let claims: Claims = Self.decode(parts[1]), let revision = UInt64(exactly: claims.revision.rounded(.down))
        else { throw .invalidAuthToken }
        let now = now().timeIntervalSince1970.rounded(.down)
        guard now <= claims.exp ?? now, now >= claims.nbf ?? now, now >= claims.iat ?? now else {
            throw .invalidAuthToken
        }
        return Caller(user: claims.username, authRevision: revision)
    }

    private static func decode<Part: Decodable>(_ text: Substring) -> Part? {
        Data(base64URL: text).flatMap { try? JSONDecoder().decode(Part.self, from: $0) }
    }
}

extension EtcdError {
    /// The status is `.unknown` because etcd gives this error no specific gRPC code.
    static let verifyOnly = EtcdError(.unknown, "auth: token signing attempted with verify-only key")
}

extension Data {
    fileprivate var base64URL: String { Base64URL.encode(self) }

    fileprivate init?(base64URL text: Substring) {
        guard let bytes = Base64URL.decode(text.utf8) else { return nil }
        self.init(bytes)
    }
}
