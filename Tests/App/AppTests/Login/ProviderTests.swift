import ApusCoordination
import ApusPrimitives
import ApusSecurity
import ApusTesting
import ApusText
import CryptoExtras
import Foundation
import TestSupport
import Testing

@testable import ApusApp

/// RS256 tokens with the headers and claims that the providers document, from a local issuer with OpenID Connect Discovery.
struct ProviderTests {
    @TaskLocal static var base = ""

    struct Portal: App {
        static let components: [any Component.Type] = [Lobby.self]
        static var login: [LoginProvider] {
            [
                .oidc(
                    issuer: "\(base)/apple", audiences: ["com.example.ios", "com.example.web"], userPrefix: "apple:"),
                .oidc(issuer: "\(base)/auth0/", audiences: ["https://api"], scopeClaims: ["scope", "permissions"]),
                .oidc(issuer: "\(base)/cognito", audiences: ["c1", "c2"], scopeClaims: ["scope", "cognito:groups"]),
                .oidc(issuer: "\(base)/entra", audiences: ["api-id"], scopeClaims: ["scp", "roles"]),
                .oidc(issuer: "\(base)/sts/", audiences: ["api://api-id"], scopeClaims: ["scp", "roles"]),
                .oidc(
                    issuer: "\(base)/keycloak", audiences: ["portal"],
                    scopeClaims: ["realm_access.roles", "resource_access.portal.roles"]),
                .oidc(issuer: "\(base)/missing", audiences: ["portal"]),
            ].map { (provider: LoginProvider) in provider.sharingUsers() }
        }
    }

    struct Lobby: Component {
        static let who = RPCMethod<NoContent, String>("Lobby.Who", .safe)

        static func build(_ app: ComponentContext) {
            app.expose(who, to: .anyone) { _ in
                let caller = Caller.current
                return
                    "\(caller.isMachine ? "machine" : "user") \(caller) \(caller.scopes?.joined(separator: "+") ?? "-")"
            }
        }
    }

    private static let samples: [(issuer: String, claims: String, caller: String)] = [
        (
            "apple",
            #""aud":"com.example.ios","sub":"001.ab","iat":1,"nonce":"n","nonce_supported":true,"#
                + #""email":"a@example.com","email_verified":"true","real_user_status":2"#,
            "user apple:001.ab -"
        ),
        ("apple", #""aud":"com.example.web","sub":"001.ab","is_private_email":true"#, "user apple:001.ab -"),
        (
            "auth0/",
            #""sub":"auth0|1","aud":["https://api","https://t.auth0.com/userinfo"],"azp":"spa","scope":"openid read","permissions":["edit"]"#,
            "user auth0|1 openid+read+edit"
        ),
        (
            "auth0/", #""sub":"m2m@clients","aud":"https://api","azp":"m2m","gty":"client-credentials","scope":"sync""#,
            "machine m2m@clients sync"
        ),
        // Auth0's profile for RFC 9068 has `client_id` in place of `azp`, and no `gty`.
        ("auth0/", #""sub":"auth0|1","aud":"https://api","client_id":"spa","jti":"j""#, "user auth0|1 -"),
        ("auth0/", #""sub":"m2m@clients","aud":"https://api","client_id":"m2m","jti":"j""#, "machine m2m@clients -"),
        (
            "cognito",
            #""sub":"u-1","cognito:groups":["staff"],"client_id":"c1","token_use":"access","scope":"openid","#
                + #""username":"ada","device_key":"d","auth_time":1,"iat":1,"origin_jti":"o","jti":"j""#,
            "user u-1 openid+staff"
        ),
        ("cognito", #""sub":"c2","token_use":"access","scope":"api/sync","client_id":"c2""#, "machine c2 api/sync"),
        (
            "entra",
            #""aud":"api-id","azp":"spa","azpacr":"0","oid":"o-1","sub":"pairwise","scp":"Files.Read","roles":["Admin"],"ver":"2.0""#,
            "user pairwise Files.Read+Admin"
        ),
        (
            "entra",
            #""aud":"api-id","azp":"daemon","azpacr":"1","oid":"o-2","sub":"o-2","roles":["Sync"],"ver":"2.0""#,
            "machine o-2 Sync"
        ),
        // Entra issues version 1.0 unless the API asks for 2.0.
        (
            "sts/",
            #""aud":"api://api-id","appid":"spa","appidacr":"0","acr":"1","amr":["pwd"],"oid":"o-1","sub":"pairwise","#
                + #""scp":"Files.Read Files.Write","tid":"t","iat":1,"nbf":1,"ver":"1.0""#,
            "user pairwise Files.Read+Files.Write"
        ),
        (
            "sts/",
            #""aud":"api://api-id","appid":"daemon","idtyp":"app","oid":"o-2","sub":"o-2","roles":["Sync"],"ver":"1.0""#,
            "machine o-2 Sync"
        ),
        (
            "keycloak",
            #""aud":["portal","account"],"sub":"k-1","typ":"Bearer","azp":"web","sid":"s","scope":"openid","preferred_username":"service-account-web","#
                + #""realm_access":{"roles":["team admin"]},"resource_access":{"portal":{"roles":["edit"]},"account":{"roles":["manage"]}}"#,
            "user k-1 team admin+edit"
        ),
        (
            "keycloak",
            #""aud":"portal","sub":"k-2","azp":"Job","client_id":"Job","preferred_username":"service-account-job","realm_access":{"roles":["sync"]}"#,
            "machine k-2 sync"
        ),
        // Older versions of Keycloak name the claim `clientId`.
        (
            "keycloak",
            #""aud":"portal","sub":"k-2","azp":"job","clientId":"job","clientHost":"192.0.2.1","preferred_username":"service-account-job""#,
            "machine k-2 -"
        ),
    ]

    /// The tests share one key, because it is slow to generate.
    private static let key = Result { try _RSA.Signing.PrivateKey(keySize: .bits2048) }

    private func withIssuer(_ body: () async throws -> Void) async throws {
        let numbers = try Self.key.get().publicKey.getKeyPrimitives()
        let (modulus, exponent) = (Base64URL.encode(numbers.modulus), Base64URL.encode(numbers.publicExponent))
        let keys = ["keys": [["kty": "RSA", "kid": "k", "use": "sig", "n": modulus, "e": exponent]]]
        let logger = Logger(label: "issuer") { _ in SwiftLogNoOpLogHandler() }
        let host = ServiceHost("issuer", settings: HostSettings(), logger: logger) { router in
            router.get("/keys") { _, _ in try Response.json(keys) }
            for name in ["apple", "auth0/", "cognito", "entra", "sts/", "keycloak"] {
                router.get(RouterPath("/\(name)/.well-known/openid-configuration")) { request, _ in
                    let url = "http://\(request.head.authority ?? "")"
                    return try Response.json(["issuer": "\(url)/\(name)", "jwks_uri": "\(url)/keys"])
                }
            }
        }
        async let _ = host.run()
        try await Self.$base.withValue(host.boundAddress.url) { try await body() }
    }

    private func token(
        _ issuer: String, _ claims: String, times: String = #""exp":9000000000"#, isForged: Bool = false
    ) throws -> String {
        var header = ["alg": "RS256", "kid": "k", "typ": "JWT"]
        if ["apple", "cognito"].contains(issuer) { header["typ"] = nil }
        if issuer == "auth0/", claims.contains("client_id") { header["typ"] = "at+jwt" }
        if issuer == "sts/" { header["x5t"] = "k" }
        let payload = #"{"iss":"\#(Self.base)/\#(issuer)",\#(times),\#(claims)}"#
        let content: String =
            try Base64URL.encode(JSONCoding.encode(header)) + "." + Base64URL.encode(Array(payload.utf8))
        let signed: [UInt8] = Array((isForged ? "other" : content).utf8)
        let signature = try Self.key.get().signature(for: signed, padding: .insecurePKCS1v1_5)
        return content + "." + Base64URL.encode(signature.rawRepresentation)
    }

    @Test func `the tokens of five providers are accepted, and machines differ from users`() async throws {
        try await withIssuer {
            try await Portal.test(logLevel: .critical) { app in
                for (issuer, claims, caller) in Self.samples {
                    #expect(try await app.call(Lobby.who, NoContent(), token: token(issuer, claims)) == caller)
                }
                let valid = #""sub":"u","client_id":"c1""#
                let marked = try token("cognito", valid + #","apus":{"machine":true}"#)
                #expect(try await app.call(Lobby.who, NoContent(), token: marked) == "user u -")
                let rejected = try [
                    token("cognito", valid, isForged: true), token("cognito", valid, times: #""exp":1"#),
                    token("cognito", valid, times: #""iat":1"#),
                    token("cognito", valid, times: #""exp":9000000000,"nbf":8000000000.5"#),
                    token("cognito", #""sub":"u","client_id":"c3""#), token("cognito", valid + #","aud":"other""#),
                    token("cognito", valid + #","aud":7"#), token("cognito", #""sub":"u""#), token("entra", valid),
                    token("auth0", #""sub":"u","aud":"https://api""#),
                    token("cognito", #""sub":["u"],"client_id":"c1""#),
                    token("cognito", valid, times: #""exp":9000000000,"nbf":"8000000000""#),
                ]
                for (index, token) in rejected.enumerated() {
                    let problem = await #expect(throws: Problem.self, "\(index)") {
                        try await app.call(Lobby.who, NoContent(), token: token)
                    }
                    #expect(problem?.status == 401, "\(index)")
                }
            }
        }
    }

    @Test func `the log says why keys cannot be loaded, and what was expected`() async throws {
        try await withIssuer {
            let log = Locked<[String]>([])
            var environment = ComponentEnvironment(
                instance: ComponentInstance("portal"), components: [], database: nil, store: EmbeddedStore(),
                logger: Logger(label: "test") { _ in LogRecorder(log) })
            environment.time = ManualTime().source
            let verifier = try LoginVerifier(Portal.login, in: environment)
            for _ in 0..<2 {
                for (issuer, status) in [("missing", 503), ("auth0", 401), ("apple", 401)] {
                    await expectProblem(status) { _ = try await verifier.caller(for: token(issuer, #""aud":"tv""#)) }
                }
            }
            let lines = log.withLock { $0 }.map { $0.replacing(Self.base, with: "") }
            try #require(lines.count == 3, "\(lines)")
            #expect(lines[0].hasPrefix("cannot load the keys of /missing") && lines[0].hasSuffix("responded with 404"))
            #expect(
                lines[1].contains("another issuer expected=/apple, /auth0/, ") && lines[1].hasSuffix("found=/auth0"))
            #expect(lines[2].hasSuffix("another audience expected=com.example.ios, com.example.web found=tv"))
        }
    }
}
