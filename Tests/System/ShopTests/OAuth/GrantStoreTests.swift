import ApusCoordination
import ApusKV
import ApusRPC
import ApusSQL
import ApusSecurity
import ArgumentParser
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

struct GrantStoreTests {
    enum Engine {
        case sqlite, postgreSQL

        static var inTier: [Engine] { Tier.cases([.sqlite], system: [.postgreSQL]) }
    }

    /// Two instances with connections of their own, on a database that had a session before the migration "oauth".
    struct Pair {
        static let issuer = "http://127.0.0.1:8080"
        // RFC 7636, appendix B.
        static let verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
        static let challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"

        let clock: MovableClock
        let issuers: [SessionIssuer]
        let client: OAuthClient
        let earlier: SessionTokens

        static func run(on engine: Engine, _ body: (Pair) async throws -> Void) async throws {
            let (directory, clock, store) = (try TemporaryDirectory(), MovableClock(), EmbeddedStore())
            let location = engine == .sqlite ? directory.path : try await PostgresServer.shared.newDatabase()
            var sites: [StoredDatabase] = []
            defer { withExtendedLifetime(directory) { for site in sites { site.close() } } }
            for _ in 0..<2 {
                sites.append(
                    try await StoredDatabase(
                        ShopPart.auth.schema, of: .shop, at: DataLocation(location, from: "test"), for: .maintenance,
                        creates: true))
            }
            let issuers = sites.map {
                SessionIssuer(database: $0.database, revocations: store, settings: .shop, clock: clock.clock)
            }
            try await sites[0].database.migrate(Array(AuthStore.migrations.prefix { $0.name != "oauth" }))
            let earlier = try await issuers[0].begin(for: "ada")
            try await sites[1].database.migrate(AuthStore.migrations)
            let client = try OAuthClient.register(
                name: "App", redirectURIs: ["a.b:/c"], scopes: ["cart"], isPublic: true
            ).client
            try await issuers[0].store.add(client, now: 0)
            try await body(Pair(clock: clock, issuers: issuers, client: client, earlier: earlier))
        }

        /// Returns the request body that redeems a new code.
        func code() async throws -> String {
            let server = issuers[0].authorizationServer(issuer: Self.issuer)
            let query =
                "client_id=\(client.id)&response_type=code&code_challenge_method=S256&code_challenge=\(Self.challenge)"
            let location = try await server.approve(server.authorizationRequest(OAuthForm(query.utf8)), as: "ada")
            return "grant_type=authorization_code&code_verifier=\(Self.verifier)&" + location.split(separator: "?")[1]
        }

        func refresh(_ token: String?) throws -> String {
            "grant_type=refresh_token&refresh_token=" + (try #require(token))
        }

        /// Posts to the token endpoint, and returns nil for `invalid_grant`.
        func post(_ body: String, to instance: Int = 1, issuer: String = issuer) async throws -> AuthorizationServer
            .Tokens?
        {
            do {
                return try await issuers[instance].authorizationServer(issuer: issuer)
                    .tokens(OAuthForm("\(body)&client_id=\(client.id)".utf8), authorization: [])
            } catch let error as OAuthError where error.code == .invalidGrant {
                return nil
            }
        }

        func caller(_ token: String, publicURL: String = issuer) async throws -> Caller {
            try await LoginVerifier.ofShop(store: EmbeddedStore(), clock: clock.clock, publicURL: publicURL) {
                try await issuers[1].acceptedKeys()
            }.caller(for: token)
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `new credentials end grants, codes and logins under way, but no later login`(engine: Engine) async throws {
        try await Pair.run(on: engine) { pair in
            let sessions: SessionIssuer = pair.issuers[0]
            let grant: AuthorizationServer.Tokens? = try await pair.post(pair.code())
            let code: String = try await pair.code()
            let version: CredentialVersion = CredentialVersion(userID: "ada", number: 7)
            let later: SessionTokens = try await sessions.begin(with: version)
            try await pair.issuers[1].endSessions(before: version)
            #expect(try await pair.post(code) == nil)
            #expect(try await pair.post(pair.refresh(grant?.refreshToken)) == nil)
            await #expect(throws: Problem.self) { try await sessions.resume(pair.earlier.refreshToken) }
            await #expect(throws: Problem.self) { try await sessions.begin(with: CredentialVersion(userID: "ada")) }
            for _ in 0..<2 { #expect(try await sessions.resume(later.refreshToken).refreshToken == later.refreshToken) }
            _ = try await sessions.refresh(later.refreshToken)
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a session from before the migration goes on, and is no grant`(engine: Engine) async throws {
        try await Pair.run(on: engine) { pair in
            #expect(try await pair.caller(pair.earlier.accessToken).scopes == nil)
            #expect(try await pair.post(pair.refresh(pair.earlier.refreshToken)) == nil)
            let next = try await pair.issuers[0].refresh(pair.earlier.refreshToken)
            #expect(try await pair.caller(next.accessToken).subject == "ada")
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a code or refresh token sent to two instances concurrently works once, and its grant ends`(engine: Engine)
        async throws
    {
        try await Pair.run(on: engine) { pair in
            for _ in 0..<5 {
                for body in [try await pair.code(), try await pair.refresh(pair.post(pair.code())?.refreshToken)] {
                    async let first = pair.post(body, to: 0)
                    async let second = pair.post(body, to: 1)
                    let winners = try await [first, second].compactMap { $0 }
                    #expect(winners.count == 1)
                    #expect(try await pair.post(pair.refresh(winners.first?.refreshToken)) == nil)
                }
            }
        }
    }

    @Test func `another issuer rejects codes and tokens even with the same rows and keys`() async throws {
        try await Pair.run(on: .sqlite) { pair in
            let code = try await pair.code()
            #expect(try await pair.post(code, issuer: "https://other.example") == nil)
            let token = try #require(try await pair.post(code)).accessToken
            #expect(try await pair.caller(token).scopes == ["cart"])
            await #expect(throws: Problem.invalidToken(TokenError.issuer.detail)) {
                try await pair.caller(token, publicURL: "https://other.example")
            }
        }
    }

    @Test func `codes and refresh tokens expire, and codes are bounded and purged`() async throws {
        try await Pair.run(on: .sqlite) { pair in
            let codes = [try await pair.code(), try await pair.code()]
            pair.clock.advance(seconds: 59)
            let refresh = try await pair.refresh(pair.post(codes[0])?.refreshToken)
            pair.clock.advance(seconds: 1)
            #expect(try await pair.post(codes[1]) == nil)
            for _ in 0..<GrantStore.maxCodes { _ = try await pair.code() }
            let database = pair.issuers[0].store.database
            #expect(try await database.query("SELECT digest FROM authorization_codes").count == GrantStore.maxCodes)
            pair.clock.advance(seconds: 30 * 86_400)
            #expect(try await pair.post(refresh) == nil)
            try await pair.issuers[0].purge()
            #expect(try await database.query("SELECT digest FROM authorization_codes").isEmpty)
        }
    }

    @Test func `the public URL is an origin`() throws {
        #expect(try PublicURL.origin("HTTPS://Shop.example:8443/", from: "") == "https://shop.example:8443")
        for text in ["", "shop.example", "https://a/b", "https://a?b", "https://u@a", "http://a:0", "http://a:70000"] {
            #expect(throws: ValidationError.self) { try PublicURL.origin(text, from: "") }
        }
    }
}
