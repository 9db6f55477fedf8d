import ApusSecurity
import ApusTesting
import ApusText
import Crypto
import Foundation
import TestSupport
import Testing

@testable import ApusApp

struct LoginSourceTests {
    struct Forum: App {
        @TaskLocal static var login: [LoginProvider] = []

        static var components: [any Component.Type] {
            [ProviderTests.Lobby.self, Threads.self] + login.compactMap { $0.issuer?.component }
        }

        static func test(with providers: [LoginProvider], _ body: (TestApp) async throws -> Void = { _ in })
            async throws
        {
            try await $login.withValue(providers) { try await test(logLevel: .critical, body) }
        }
    }

    struct Threads: Component {
        static let me = RPCMethod<NoContent, String>("Threads.Me", .safe)

        static func build(_ app: ComponentContext) { app.expose(me, to: .users) { _ in try Caller.current.user } }
    }

    private let directory: TemporaryDirectory
    private let key = P256.Signing.PrivateKey()
    private let sessions: LoginProvider = .sessions(of: Gym.Members.self)
    private var keys: String { directory.file("keys.json") }

    init() throws {
        directory = try TemporaryDirectory()
        try JSONEncoder().encode(JSONWebKeySet(keys: [.init(key.publicKey, keyID: "k")])).write(to: URL(filePath: keys))
    }

    private func issuer(_ name: String, prefix: String = "") -> LoginProvider {
        .oidc(issuer: "https://\(name).example", audiences: ["forum"], keys: keys, userPrefix: prefix)
    }

    /// Returns the provider of `APUS_JWT_ISSUER`.
    private func variable(_ name: String) throws -> [LoginProvider] {
        try AppEnvironment(of: "forum", ["APUS_JWT_ISSUER": "https://\(name).example", "APUS_JWKS": keys]).login
    }

    private func token(_ issuer: String, _ subject: String, _ claims: String = #""iat":1"#) throws -> String {
        let payload =
            #"{"iss":"https://\#(issuer).example","aud":"forum","exp":9000000000,"sub":"\#(subject)",\#(claims)}"#
        let content = [#"{"alg":"ES256","kid":"k"}"#, payload].map { Base64URL.encode(Array($0.utf8)) }.joined(
            separator: ".")
        return content + "." + Base64URL.encode(try key.signature(for: Array(content.utf8)).rawRepresentation)
    }

    @Test func `sources whose IDs can collide fail the start`() async throws {
        let apiKeys: LoginProvider = .verifier { Caller(machine: $0) }
        let colliding: [[LoginProvider]] = try [
            [sessions, issuer("a")], [sessions, apiKeys], [sessions] + variable("a"), [issuer("a"), issuer("b")],
            [apiKeys, apiKeys], [issuer("a", prefix: "x:"), issuer("b", prefix: "x:")],
            [issuer("a", prefix: "git"), issuer("b", prefix: "github:")],
        ]
        for providers in colliding {
            await expectAppError("can have the same ID") { try await Forum.test(with: providers) }
        }
    }

    @Test func `no session begins under the ID of another source's user, except for that user`() async throws {
        try await Forum.test(with: [sessions, issuer("a", prefix: "Key:")]) { app in
            // Swift compares the Kelvin sign as equal to K, and a combining mark as part of the colon.
            for name in ["Key:1", "\u{212A}ey:1", "Key:\u{301}1"] {
                await expectProblem(403) { try await app.call(Gym.Members.logIn, name) }
            }
            await expectProblem(403) { try await app.call(Gym.Members.logIn, "Key:1", token: token("a", "2")) }
            let exchanged = try await app.call(Gym.Members.logIn, "Key:1", token: token("a", "1"))
            #expect(try await app.call(Threads.me, NoContent(), token: exchanged.accessToken) == "Key:1")
        }
    }

    @Test func `a source without a prefix cannot name the users of another`() async throws {
        let unprefixed: [[LoginProvider]] = try [[issuer("a")], variable("a")]
        for providers in unprefixed {
            try await Forum.test(with: providers + [issuer("b", prefix: "b:")]) { app throws in
                #expect(try await app.call(Threads.me, NoContent(), token: token("a", "1")) == "1")
                #expect(try await app.call(Threads.me, NoContent(), token: token("b", "1")) == "b:1")
                await expectProblem(401) { try await app.call(Threads.me, NoContent(), token: token("a", "b:1")) }
            }
        }
        try await Forum.test(with: [.verifier { Caller(user: $0) }, issuer("b", prefix: "b:")]) { app throws in
            await expectProblem(401) { try await app.call(Threads.me, NoContent(), token: "b:1") }
        }
    }

    @Test func `a prefix separates the users of sessions and verifiers, and a declaration joins them`() async throws {
        let own: LoginProvider = .sessions(of: Gym.Members.self, userPrefix: "own:")
        let apiKeys: LoginProvider = .verifier(userPrefix: "key:") { Caller(user: $0) }
        try await Forum.test(with: [own, apiKeys, issuer("a"), issuer("b").sharingUsers()]) { app in
            let first = try await app.call(Gym.Members.logIn, "key:1")
            let second = try await app.call(Gym.Members.logIn, "key:1")
            let expected: [String: String] = try [
                first.accessToken: "own:key:1", "1": "key:1", token("a", "1"): "1", token("b", "1"): "1",
                token("b", "key:1"): "key:1",
            ]
            for (token, user) in expected { #expect(try await app.call(Threads.me, NoContent(), token: token) == user) }
            _ = try await app.request(.post, "/auth/logout", headers: first.header, body: second.refreshBody)
            await expectProblem(401) { try await app.call(Threads.me, NoContent(), token: second.accessToken) }
        }
    }

    @Test func `a provider can allow anonymous users`() async throws {
        let provider: LoginProvider = .oidc(
            issuer: "https://a.example", audiences: ["forum"], keys: keys, allowsAnonymousUsers: true)
        try await Forum.test(with: [provider]) { app throws in
            for claims in Self.signIns {
                #expect(try await app.call(Threads.me, NoContent(), token: token("a", "1", claims.anonymous)) == "1")
            }
        }
    }

    /// The claims of an anonymous and of a permanent user, at Supabase and at Firebase.
    private static let signIns: [(anonymous: String, permanent: String)] = [
        (#""role":"authenticated","is_anonymous":true"#, #""role":"authenticated","is_anonymous":false"#),
        (
            #""provider_id":"anonymous","firebase":{"identities":{},"sign_in_provider":"anonymous"}"#,
            #""firebase":{"identities":{"email":["a@example.com"]},"sign_in_provider":"password"}"#
        ),
    ]

    @Test func `an anonymous sign-in counts as no token`() async throws {
        let published = try JSONDecoder().decode(JSONWebKeySet.self, from: Data(contentsOf: URL(filePath: keys)))
        let library = TokenVerifier(
            JWTVerifier(
                issuer: "https://c.example", audiences: ["forum"],
                keys: PublishedKeys(time: ManualTime().source) { published }))
        let sources: [(String, [LoginProvider])] = try [
            ("a", [issuer("a")]), ("b", variable("b")), ("c", [.verifier { try await library.caller(for: $0) }]),
        ]
        for (name, providers) in sources {
            try await Forum.test(with: providers) { app in
                for claims in Self.signIns {
                    let guest = try token(name, "1", claims.anonymous)
                    await expectProblem(401) { try await app.call(Threads.me, NoContent(), token: guest) }
                    #expect(
                        try await app.call(ProviderTests.Lobby.who, NoContent(), token: guest) == "user anonymous -")
                    #expect(
                        try await app.call(Threads.me, NoContent(), token: token(name, "1", claims.permanent)) == "1")
                }
            }
        }
    }
}
