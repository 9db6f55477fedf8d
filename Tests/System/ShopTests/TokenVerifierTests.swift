import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSecurity
import ApusText
import Crypto
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusApp
@testable import shop

@Suite struct TokenVerifierTests {
    let clock = MovableClock()
    let key = P256.Signing.PrivateKey()
    let store = EmbeddedStore()

    func verifier(store: (any CoordinationStore)? = nil) throws -> LoginVerifier {
        let set = JSONWebKeySet(keys: [JSONWebKeySet.Key(key.publicKey, keyID: "k1")])
        return try .ofShop(store: store ?? self.store, clock: clock.clock) { set }
    }

    func claims(
        issuer: String = "apus-shop", audience: String = "shop", lifetime: Int64 = 900,
        notBefore: Int64 = 0
    ) -> AccessToken {
        let now = clock.milliseconds / 1000
        return AccessToken(
            issuer: issuer, audience: audience, subject: "user-1", clientID: "shop-app", sessionID: "s1",
            issuedAt: now + notBefore, expiresAt: now + lifetime)
    }

    /// Returns a correctly signed token with an arbitrary header.
    func token(header: String, payload: String) throws -> String {
        let content = Base64URL.encode(Array(header.utf8)) + "." + Base64URL.encode(Array(payload.utf8))
        let signature = try key.signature(for: Array(content.utf8))
        return content + "." + Base64URL.encode(Array(signature.rawRepresentation))
    }

    func payload() throws -> String {
        String(decoding: try JSONCoding.encode(claims()), as: UTF8.self)
    }

    func expectOwnLogin(_ caller: Caller) {
        #expect(caller.subject == "user-1")
        #expect(caller.sessionID == "s1")
        #expect(caller.scopes == nil)
    }

    func rejection(_ token: String) async throws -> Problem {
        let problem = try await #require(throws: Problem.self) { try await verifier().caller(for: token) }
        #expect(problem.status == 401)
        #expect(problem.slug == "invalid-token")
        #expect(problem.headers["WWW-Authenticate"]?.contains(#"error="invalid_token""#) == true)
        return problem
    }

    @Test func `a token of the shop is accepted`() async throws {
        let token = try claims().signed(with: key, keyID: "k1")
        expectOwnLogin(try await verifier().caller(for: token))
    }

    /// Issued tokens have everything that RFC 9068 requires in sections 2.1 and 2.2.
    @Test func `writes what the standard requires`() async throws {
        let parts = try claims().signed(with: key, keyID: "k1").utf8.split(separator: UInt8(ascii: "."))
        func fields(_ part: Substring.UTF8View) throws -> [String: Any] {
            let bytes = try #require(Base64URL.decode(part))
            return try #require(try JSONSerialization.jsonObject(with: Data(bytes)) as? [String: Any])
        }
        #expect(try fields(parts[0])["typ"] as? String == "at+jwt")
        let names = Set(try fields(parts[1]).keys)
        #expect(names.isSuperset(of: ["iss", "exp", "aud", "sub", "client_id", "iat", "jti"]))
    }

    @Test(arguments: [
        ("at+jwt", #""aud":"shop""#), ("AT+JWT", #""aud":["shop"]"#), ("application/at+jwt", #""aud":["a","shop"]"#),
        ("Application/At+Jwt", #""aud":"shop","nbf":1.5"#),
    ])
    func `reads what the standard allows`(type: String, claims: String) async throws {
        // These tokens have no client ID, as in earlier versions.
        let end = Double(clock.milliseconds / 1000) + 0.5
        let payload = #"{"iss":"apus-shop","sub":"user-1","sid":"s1","jti":"t1","iat":1.25,"exp":\#(end),\#(claims)}"#
        let token = try token(header: #"{"alg":"ES256","kid":"k1","typ":"\#(type)"}"#, payload: payload)
        expectOwnLogin(try await verifier().caller(for: token))
        clock.advance(seconds: 1)
        #expect(try await rejection(token).detail?.contains("expired") == true)
    }

    @Test(arguments: [
        #""aud":[]"#, #""aud":["other"]"#, #""aud":5"#, #""aud":["shop",5]"#, #""aud":"Shop""#, #""x":1"#,
        #""aud":"shop","nbf":"1""#, #""aud":"shop","client_id":7"#,
    ])
    func `and nothing else`(claims: String) async throws {
        let payload = #"{"iss":"apus-shop","sub":"u","sid":"s1","jti":"t1","iat":1,"exp":9999999999,\#(claims)}"#
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"k1","typ":"at+jwt"}"#, payload: payload))
    }

    @Test func `alg none`() async throws {
        let payload = try payload()
        for algorithm in ["none", "None", "HS256", "ES384", "RS256", ""] {
            let header = #"{"alg":"\#(algorithm)","kid":"k1","typ":"at+jwt"}"#
            #expect(try await rejection(token(header: header, payload: payload)).detail?.contains("ES256") == true)
            let unsigned = Base64URL.encode(Array(header.utf8)) + "." + Base64URL.encode(Array(payload.utf8)) + "."
            _ = try await rejection(unsigned)
        }
    }

    @Test func `an HMAC with the public key as secret`() async throws {
        let header = #"{"alg":"HS256","kid":"k1","typ":"at+jwt"}"#
        let content = Base64URL.encode(Array(header.utf8)) + "." + Base64URL.encode(Array(try payload().utf8))
        let secret = SymmetricKey(data: key.publicKey.x963Representation)
        let code = HMAC<SHA256>.authenticationCode(for: Array(content.utf8), using: secret)
        _ = try await rejection(content + "." + Base64URL.encode(Array(code)))
    }

    @Test func `another key, or a key that is not published`() async throws {
        let forger = P256.Signing.PrivateKey()
        let forged = try claims().signed(with: forger, keyID: "k1")
        #expect(try await rejection(forged).detail?.contains("signature") == true)
        let unknown = try claims().signed(with: key, keyID: "k2")
        #expect(try await rejection(unknown).detail?.contains("not published") == true)
        let payload = try payload()
        _ = try await rejection(token(header: #"{"alg":"ES256","typ":"at+jwt"}"#, payload: payload))
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"../k1","typ":"at+jwt"}"#, payload: payload))
    }

    @Test func `another type, or extensions that must be understood`() async throws {
        let payload = try payload()
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"k1"}"#, payload: payload))
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"k1","typ":"JWT"}"#, payload: payload))
        let critical = #"{"alg":"ES256","kid":"k1","typ":"at+jwt","crit":["b64"],"b64":false}"#
        _ = try await rejection(token(header: critical, payload: payload))
    }

    @Test func `claims`() async throws {
        for (claims, word) in [
            (claims(issuer: "other"), "issuer"), (claims(audience: "other"), "audience"),
            (claims(lifetime: 0), "expired"), (claims(lifetime: -5), "expired"),
            (claims(notBefore: 60), "not valid yet"),
        ] {
            let token = try claims.signed(with: key, keyID: "k1")
            #expect(try await rejection(token).detail?.contains(word) == true)
        }
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"k1","typ":"at+jwt"}"#, payload: "{}"))
        _ = try await rejection(token(header: #"{"alg":"ES256","kid":"k1","typ":"at+jwt"}"#, payload: "[]"))
    }

    @Test func `every changed character is noticed`() async throws {
        let token = try claims().signed(with: key, keyID: "k1")
        var changed = [token + "=", token + ".x", String(repeating: "a", count: 10_000)]
        var random = SeededRandom(seed: 1)
        for _ in 0..<200 {
            var bytes = Array(token.utf8)
            let index = Int.random(in: 0..<bytes.count, using: &random)
            let replacement = UInt8.random(in: 33...126, using: &random)
            if bytes[index] == replacement { continue }
            bytes[index] = replacement
            changed.append(String(decoding: bytes, as: UTF8.self))
        }
        let verifier = try verifier()
        for text in changed {
            do {
                // A text that is no JWT counts as no token.
                let caller = try await verifier.caller(for: text)
                #expect(caller == .anonymous)
            } catch let problem as Problem {
                #expect(problem.slug == "invalid-token")
            }
        }
    }

    @Test func `a token that was accepted still expires, and ends with its key`() async throws {
        let (time, published) = (ManualTime(), Locked("k1"))
        let verifier = try LoginVerifier.ofShop(store: store, clock: clock.clock, time: time.source) { [key] in
            JSONWebKeySet(keys: [JSONWebKeySet.Key(key.publicKey, keyID: published.withLock { $0 })])
        }
        let tokens = try [10, 900].map { try claims(lifetime: $0).signed(with: key, keyID: "k1") }
        for token in tokens + tokens { #expect(try await verifier.caller(for: token).subject == "user-1") }
        clock.advance(seconds: 10)
        await #expect(throws: Problem.invalidToken(TokenError.expired.detail)) {
            try await verifier.caller(for: tokens[0])
        }
        published.withLock { $0 = "k2" }
        time.advance(by: .seconds(600))
        await #expect(throws: Problem.invalidToken(TokenError.unknownKey.detail)) {
            try await verifier.caller(for: tokens[1])
        }
    }

    @Test func `a revoked session is rejected immediately`() async throws {
        let token = try claims().signed(with: key, keyID: "k1")
        let verifier = try verifier()
        _ = try await verifier.caller(for: token)
        try await Revocations.publish(sessionID: "s1", seconds: 60, to: store, prefix: "shop/revoked/")
        #expect(try await rejection(token).detail?.contains("revoked") == true)
    }

    @Test func `without a store the last known revocations apply, and without those every token is rejected`()
        async throws
    {
        let token = try claims().signed(with: key, keyID: "k1")
        let never = EmbeddedStore()
        await never.close()
        let blind = try await #require(throws: Problem.self) {
            try await self.verifier(store: never).caller(for: token)
        }
        #expect(blind.status == 503)

        let verifier = try verifier()
        let revocations = try #require(verifier.revocations(of: Auth.name))
        let follower = Task { try await revocations.run() }
        try await Revocations.publish(sessionID: "other", seconds: 60, to: store, prefix: "shop/revoked/")
        try await eventually { revocations.remembers("other") }
        try await Revocations.publish(sessionID: "s2", seconds: 60, to: store, prefix: "shop/revoked/")
        try await eventually { revocations.remembers("s2") }
        await store.close()
        _ = try await verifier.caller(for: token)
        #expect(try await revocations.contains(sessionID: "s2"))
        follower.cancel()
        try await follower.value
    }
}
