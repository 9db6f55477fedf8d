import ApusPrimitives
import ApusText
import Crypto
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusSecurity

struct JWTVerifierTests {
    let key = P256.Signing.PrivateKey()
    let time = ManualTime()

    var set: JSONWebKeySet { JSONWebKeySet(keys: [.init(key.publicKey, keyID: "k")]) }

    func verifier(_ ask: @escaping @Sendable () async throws -> JSONWebKeySet) -> JWTVerifier {
        JWTVerifier(issuer: "issuer", audiences: ["api"], keys: PublishedKeys(time: time.source, ask: ask))
    }

    func token(_ claims: String = #""exp":4e9"#, header: String = #"{"alg":"ES256","kid":"k"}"#) throws -> String {
        let parts = [header, #"{"iss":"issuer","aud":"api",\#(claims)}"#]
        let content = parts.map { Base64URL.encode($0.utf8) }.joined(separator: ".")
        return content + "." + Base64URL.encode(try key.signature(for: Array(content.utf8)).rawRepresentation)
    }

    @Test(.tags(.system)) func `every algorithm verifies what joserfc signs, with a key that is meant for it`()
        async throws
    {
        struct Issued: Decodable {
            let set: JSONWebKeySet
            let valid: [String: String]
            let invalid: [String: String]
        }
        let python = ForeignProgram.tests.appending(path: "Traffic/Peers/Gateway/with_oauth").path
        let output = try await ForeignProgram([python, "jwt_issuer.py"]).run()
        let issued = try JSONDecoder().decode(Issued.self, from: Data(output.utf8))
        let verifier = verifier { issued.set }
        let otherPayload = try token().split(separator: ".")[1]
        for algorithm in SignatureAlgorithm.allCases {
            let token = try #require(issued.valid[algorithm.rawValue])
            #expect(try await verifier.verify(token).subject == "ada")
            let parts = token.split(separator: ".")
            for wrong in ["\(parts[0]).\(otherPayload).\(parts[2])", "\(parts[0]).\(parts[1]).AAAA"] {
                await #expect(throws: TokenError.signature, "\(algorithm)") { try await verifier.verify(wrong) }
            }
        }
        for (name, token) in issued.invalid {
            await #expect(throws: TokenError.self, "\(name)") { try await verifier.verify(token) }
        }
    }

    @Test(arguments: [#""scope":"a b""#, #""scope":["a","b"]"#, #""scp":"a b""#, #""scp":["a","b"]"#])
    func `scopes are read as issuers write them`(claim: String) async throws {
        #expect(try await verifier { set }.verify(token(#""exp":4e9,\#(claim)"#)).scopes == ["a", "b"])
    }

    @Test func `other claims are read as text`() async throws {
        let claims = try await verifier { set }.verify(
            token(#""exp":4e9,"a":7,"b":true,"c":["x","y"],"d":{},"e":null"#))
        #expect(["a", "b", "c", "d", "e"].map { claims[$0] } == ["7", "true", "x,y", nil, nil])
    }

    @Test(arguments: [#""scope":7"#, #""scope":null,"scp":"a""#, #""scp":["a",1]"#])
    func `scopes of a wrong type grant nothing`(claim: String) async throws {
        #expect(try await verifier { set }.verify(token(#""exp":4e9,\#(claim)"#)).scopes == [])
    }

    @Test(arguments: [#""exp":null"#, #""exp":"4e9""#, #""exp":4e9,"nbf":"1""#, #""exp":4e9,"sub":7"#])
    func `a subject or a lifetime of a wrong type is rejected`(claims: String) async throws {
        await #expect(throws: TokenError.malformed) { try await verifier { set }.verify(token(claims)) }
    }

    @Test(arguments: [#""client_id":7"#, #""client_id":["a"]"#, #""iat":"1""#])
    func `a client or a time of issue of a wrong type needs relaxed rules`(claim: String) async throws {
        let strict = verifier { set }
        let token = try token(#""exp":4e9,\#(claim)"#)
        await #expect(throws: TokenError.malformed) { try await strict.verify(token) }
        var rules = strict.rules
        rules.requiresStandardTypes = false
        #expect(try await JWTVerifier(rules, keys: strict.keys, clock: .system).verify(token).issuer == "issuer")
    }

    @Test func `a published key is never the secret of an HMAC`() async throws {
        let content = try token(header: #"{"alg":"HS256","kid":"k"}"#).split(separator: ".").prefix(2).joined(
            separator: ".")
        let secret = SymmetricKey(data: key.publicKey.rawRepresentation)
        let code = HMAC<SHA256>.authenticationCode(for: Array(content.utf8), using: secret)
        let forged = content + "." + Base64URL.encode(Array(code))
        await #expect(throws: TokenError.self) { try await verifier { set }.verify(forged) }
        #expect(!SignatureKey.p256(key.publicKey).hasSigned(try JSONWebToken(forged)))
        #expect(SignatureKey.hmac(secret).hasSigned(try JSONWebToken(forged)))
    }

    @Test func `a token needs an expiry and a bounded length, but no key ID`() async throws {
        let verifier = verifier { set }
        #expect(try await verifier.verify(token(header: #"{"alg":"ES256"}"#)).issuer == "issuer")
        await #expect(throws: TokenError.noExpiry) { try await verifier.verify(token(#""sub":"a""#)) }
        let long = try token(#""exp":4e9,"a":"\#(String(repeating: "a", count: JSONWebToken.maxLength))""#)
        await #expect(throws: TokenError.malformed) { try await verifier.verify(long) }
    }

    @Test func `a copy with stricter rules rejects what the original has accepted`() async throws {
        let (token, original) = (try token(), verifier { set })
        _ = try await original.verify(token)
        var copies = [original, original, original, original]
        copies[0].audiences = ["other"]
        copies[1].issuers = ["other"]
        copies[2].algorithms = [.rs256]
        copies[3].requiresAccessTokenHeader = true
        for copy in copies { await #expect(throws: TokenError.self) { try await copy.verify(token) } }
    }

    @Test func `a token ends when its key is replaced under the same ID`() async throws {
        let (folder, token) = (try TemporaryDirectory(), try token())
        let location = KeySetLocation.file(folder.file("keys"))
        #expect(throws: SecurityError.self) { try location.validate() }
        try JSONEncoder().encode(set).write(to: folder.url.appending(path: "keys"))
        try location.validate()
        let verifier = verifier { try await location.load() }
        _ = try await verifier.verify(token)
        try JSONEncoder().encode(Self().set).write(to: folder.url.appending(path: "keys"))
        time.advance(by: .seconds(JSONWebKeySet.maxAgeSeconds))
        await #expect(throws: TokenError.signature) { try await verifier.verify(token) }
        withExtendedLifetime(folder) {}
    }

    @Test func `only so many tokens are remembered`() throws {
        let (checked, parsed) = (
            CheckedTokens<(JSONWebToken.Header, JSONWebKeySet.Key, JWTClaims)>(maxBytes: JWTVerifier.maxCheckedBytes),
            try JSONWebToken(token())
        )
        let entry = (parsed.header, set.keys[0], try JWTClaims(parsed.payload))
        let texts = ["a", "b", "c"].map { String(repeating: $0, count: JWTVerifier.maxCheckedBytes / 2) }
        for text in texts { checked.remember(text, entry) }
        #expect(texts.map { checked[$0] != nil } == [false, false, true])
    }
}
