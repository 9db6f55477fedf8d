import ApusEtcdAPI
import ApusGRPC
import Foundation
import SwiftProtobuf
import TestSupport
import TestTiers
import Testing

@testable import ApusControlPlane

@Suite("Signed tokens", .timeLimit(.minutes(3))) struct SignedTokenTests {
    private static func signer(
        _ method: SignedTokens.Method, _ folder: TemporaryDirectory, privateKey: String? = nil,
        publicKey: String? = nil, at seconds: Double = 1_000
    ) throws -> TokenSigner {
        var tokens = SignedTokens(
            method, privateKeyFile: try privateKey.map { try TokenKeys.write($0, to: folder) },
            publicKeyFile: try publicKey.map { try TokenKeys.write($0, to: folder) })
        tokens.ttl = .seconds(60)
        return try TokenSigner(tokens, now: { Date(timeIntervalSince1970: seconds) })
    }

    @Test("Each method's tokens identify the user until they expire, and cannot be altered")
    func methods() throws {
        let folder = try TemporaryDirectory()
        for method in SignedTokens.Method.allCases {
            let key = TokenKeys.privateKey(method)
            let signer = try Self.signer(method, folder, privateKey: key)
            let caller = Caller(user: "Zoë \"/\"", authRevision: 7)
            let token = try signer.token(for: caller)
            #expect(try signer.caller(of: token) == caller, "\(method)")
            #expect(try Self.signer(method, folder, privateKey: key, at: 1_060).caller(of: token) == caller)
            var wrong = token.split(separator: ".").map(String.init)
            wrong[1] = String(try signer.token(for: Caller(user: "root", authRevision: 7)).split(separator: ".")[1])
            for text in [wrong.joined(separator: "."), token + "x", "a.b.c", "", "..", String(token.dropLast(4))] {
                expect(.invalidAuthToken) { _ = try signer.caller(of: text) }
            }
            let late = try Self.signer(method, folder, privateKey: key, at: 1_061)
            expect(.invalidAuthToken) { _ = try late.caller(of: token) }
        }
        let (rsa, pss) = (
            try Self.signer(.rs256, folder, privateKey: TokenKeys.rsa),
            try Self.signer(.ps256, folder, privateKey: TokenKeys.rsa)
        )
        let token = try rsa.token(for: Caller(user: "u", authRevision: 1))
        expect(.invalidAuthToken) { _ = try pss.caller(of: token) }
    }

    @Test("With only a public key, tokens are verified but not issued")
    func publicKeys() throws {
        let folder = try TemporaryDirectory()
        // As `openssl ecparam -genkey` writes them.
        let parameters = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
        let pairs: [(SignedTokens.Method, String, String)] = [
            (.es256, parameters + TokenKeys.p256, "of the cluster\r\n" + TokenKeys.p256Public),
            (.rs256, TokenKeys.rsa, TokenKeys.rsaPublic), (.es256, TokenKeys.p256, TokenKeys.p256Public),
            (.edDSA, TokenKeys.ed25519, TokenKeys.ed25519Public),
            (.es256, TestCertificates.serverKey, TestCertificates.server),
        ]
        for (method, privateKey, publicKey) in pairs {
            let caller = Caller(user: "u", authRevision: 1)
            let token = try Self.signer(method, folder, privateKey: privateKey, publicKey: publicKey)
                .token(for: caller)
            let reader = try Self.signer(method, folder, publicKey: publicKey)
            #expect(try reader.caller(of: token) == caller)
            expect(.verifyOnly) { _ = try reader.token(for: caller) }
        }
        let invalidKeys: [(SignedTokens.Method, String?, String?)] = [
            (.es256, nil, nil), (.hs256, nil, TokenKeys.p256Public), (.es256, TokenKeys.rsa, nil),
            (.es256, TokenKeys.p256, TestCertificates.server), (.rs256, nil, "nothing"),
        ]
        for (method, privateKey, publicKey) in invalidKeys {
            let error = #expect(throws: ControlPlaneError.self) {
                _ = try Self.signer(method, folder, privateKey: privateKey, publicKey: publicKey)
            }
            #expect(error?.code == .badSettings)
        }
    }

    @Test(
        "Tokens are interchangeable with a real etcd that has the same key",
        .tags(.system), arguments: [SignedTokens.Method.rs256, .ps384, .es512, .hs256])
    func beside(method: SignedTokens.Method) async throws {
        let folder = try TemporaryDirectory()
        let key = try TokenKeys.write(TokenKeys.privateKey(method), to: folder)
        let flags = ["--auth-token", "jwt,sign-method=\(method.rawValue),priv-key=\(key)", "--bcrypt-cost", "4"]
        try await ServerUnderTest.both(etcdFlags: flags) {
            $0.signedTokens = SignedTokens(method, privateKeyFile: key)
            $0.bcryptCost = 4
        } _: { etcd, apus in
            var tokens: [String] = []
            for server in [etcd, apus] {
                try await server.enableAuth()
                tokens.append(try await server.token("u", "secret-u"))
            }
            for server in [etcd, apus] {
                for token in tokens {
                    #expect(try await server.failure { try await server.put("a/1", as: token) } == nil, "\(server)")
                    #expect(try await server.failure { try await server.put("b", as: token) } == .permissionDenied)
                    let changed = token + "x"
                    #expect(
                        try await server.failure { try await server.put("a/1", as: changed) } == .invalidAuthToken)
                }
            }
        }
    }
}
