import ApusGateway
import ApusPrimitives
import ApusSecurity
import ApusText
import Crypto
import Foundation
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

struct CredentialTests {
    /// Publishes RFC 8414 metadata, and one key under a changing ID.
    struct Issuer {
        let key = P256.Signing.PrivateKey()
        /// The ID of the current key; nil while the issuer is down.
        let keyID = Locked<String?>("k1")
        let server: Backend

        init() async throws {
            server = try await Backend("issuer") { [key, keyID] request in
                guard let id = keyID.withLock({ $0 }) else { return (500, "") }
                let url = "http://\(request["host"][0])"
                if request.head.uri.hasPrefix("/.well-known/oauth-authorization-server") {
                    return (200, #"{"issuer":"\#(url)","jwks_uri":"\#(url)/keys"}"#)
                }
                let set = try? JSONEncoder().encode(JSONWebKeySet(keys: [.init(key.publicKey, keyID: id)]))
                return (request.head.uri == "/keys" ? 200 : 404, String(decoding: set ?? Data(), as: UTF8.self))
            }
        }

        var url: String { "http://127.0.0.1:\(server.port)" }

        func header(
            as name: String? = nil, user: String = "ada", audience: String = "api", end: Int64 = .max,
            keyID: String = "k1"
        ) throws -> String {
            let token = AccessToken(
                issuer: name ?? url, audience: audience, subject: user, clientID: "web", scopes: ["read"],
                sessionID: "s",
                issuedAt: 0, expiresAt: end)
            return "Authorization: Bearer " + (try token.signed(with: key, keyID: keyID))
        }
    }

    let time = ManualTime()

    @Test func `a token needs the right issuer, audience, time and scopes, and the service learns the caller`()
        async throws
    {
        let (first, second) = (try await Issuer(), try await Issuer())
        let policy = """
            access:
              jwt: [{issuer: "\(first.url)", audience: api}, {issuer: second, audience: api, jwks: "\(second.url)/keys"}]
              claimHeaders: {x-client: client_id, x-role: role}
            routes:
              - {path: /write, to: api, access: {scopes: [read, write]}}
              - {path: /open, to: api, access: public}
              - {to: api, access: {scopes: read}}
            """
        try await GuardedGateway.run(policy, time: time) { front in
            #expect(try await front.gateway.ask("/").header("www-authenticate") == #"Bearer realm="gateway""#)
            for header in try [
                first.header(audience: "other"), first.header(end: 1), first.header(as: "third"),
                first.header(as: "second"),
                first.header(user: "ada "), first.header(user: "a\r\nx-role: admin"), "Authorization: Bearer x",
            ] {
                let response = try await front.gateway.ask("/", header)
                #expect(
                    response.status == 401 && response.header("www-authenticate")?.contains("invalid_token") == true)
            }
            let valid = try first.header()
            #expect(try await front.gateway.ask("/", valid, valid).status == 400)
            for path in ["/write", "/%77rite"] { #expect(try await front.status(path, valid) == 403) }
            #expect(front.backend.requests.isEmpty)

            let forged = "Apus-User: root\r\napus_user: root\r\nx-role: admin"
            try await front.gateway.ask("/", second.header(as: "second"), forged, method: "POST", body: "waits")
            try await front.gateway.ask("/", valid, "Connection: apus-user, x-client")
            try await front.gateway.ask("/open", forged)
            let names = ["apus-user", "apus_user", "apus-issuer", "apus-scopes", "x-client", "x-role"]
            let seen = front.backend.requests.map { request in names.flatMap { request[$0] } }
            #expect(seen == [["ada", "second", "read", "web"], ["ada", first.url, "read", "web"], []])
            #expect(front.backend.requests.first?.body == "waits")
        }
    }

    @Test(arguments: [
        (#""is_anonymous":true"#, 401), (#""firebase":{"sign_in_provider":"anonymous"}"#, 401),
        (#""is_anonymous":false"#, 200),
    ])
    func `an anonymous sign-in gets 401 unless the route allows it`(claim: String, status: Int) async throws {
        let issuer = try await Issuer()
        let payload = #"{"iss":"\#(issuer.url)","aud":"api","sub":"s","exp":99999999999,\#(claim)}"#
        let content = [#"{"alg":"ES256","kid":"k1"}"#, payload].map { Base64URL.encode($0.utf8) }.joined(separator: ".")
        let signature = try issuer.key.signature(for: Data(content.utf8)).rawRepresentation
        let header = "Authorization: Bearer \(content).\(Base64URL.encode(signature))"
        let policy = """
            routes:
              - path: /guests
                to: api
                access: {jwt: {issuer: "\(issuer.url)", audience: api, allowsAnonymousUsers: true}}
              - {to: api, access: {jwt: {issuer: "\(issuer.url)", audience: api}}}
            """
        try await GuardedGateway.run(policy, time: time) { front in
            // The verifier has remembered the token by the last request.
            var statuses: [Int] = []
            for path in ["/", "/guests", "/"] { statuses.append(try await front.status(path, header)) }
            #expect(statuses == [status, 200, status])
        }
    }

    @Test func `keys follow their rotation, and outlast an outage and a reload`() async throws {
        let issuer = try await Issuer()
        let policy = "routes: {to: api, access: {jwt: {issuer: '\(issuer.url)', audience: api}}}"
        let (old, new) = (try issuer.header(), try issuer.header(keyID: "k2"))
        try await GuardedGateway.run(policy, time: time) { front in
            let steps: [(String?, [Int])] = [
                (nil, [503, 503]), ("k1", [200, 401]), ("k2", [401, 200]), (nil, [503, 200]),
            ]
            for (published, statuses) in steps {
                issuer.keyID.withLock { $0 = published }
                time.advance(by: .seconds(60))
                try await front.reload(policy)
                #expect(try await [front.status("/", old), front.status("/", new)] == statuses)
            }
        }
    }

    @Test func `metadata of another issuer is not trusted`() async throws {
        let issuer = try await Issuer()
        let error = await #expect(throws: SecurityError.self) {
            try await KeySetLocation.issuer(issuer.url + "/a").load()
        }
        #expect(error?.description.contains("another issuer, \(issuer.url)") == true)
    }

    @Test func `an API key is accepted, is not forwarded, and can be revoked by a reload`() async throws {
        let routes = "\nroutes: [{path: /write, to: api, access: {scopes: write}}, {to: api}]"
        try await GuardedGateway.run("access: {apiKeys: \(GuardedGateway.key)}" + routes, time: time) { front in
            #expect(try await [front.status("/"), front.status("/", "x-api-key: abd")] == [401, 401])
            #expect(try await front.status("/write", "x-api-key: abc") == 403)
            #expect(try await front.status("/", "X-API-Key: abc") == 200)
            #expect(front.backend.requests.map { $0["apus-user"] + $0["x-api-key"] } == [["ci"]])
            try await front.reload("access: {apiKeys: []}" + routes)
            #expect(try await front.status("/", "x-api-key: abc") == 401)
        }
    }

    @Test func `a forged identity hides no address, and passes neither as a trailer nor beside a key`() async throws {
        let issuer = try await Issuer()
        let policy = """
            access: {trustedProxies: 127.0.0.1, deny: 192.0.2.1}
            routes:
              - {path: /open, to: api}
              - {to: api, access: {apiKeys: \(GuardedGateway.key), jwt: {issuer: "\(issuer.url)", audience: api}}}
            """
        try await GuardedGateway.run(policy, time: time) { front in
            #expect(try await front.status("/open", "apus-user: x\r\nx-forwarded-for: 192.0.2.1") == 403)
            #expect(try await front.status("/", "x-api-key: abc\r\nauthorization: Bearer\tx") == 401)
            _ = try await RawConnection.exchange(
                "POST /open HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n"
                    + "apus-user: root\r\nApus_User: root\r\nsum: 1\r\n\r\n",
                port: front.gateway.boundAddress.port ?? 0, within: .seconds(60))
            #expect(front.backend.requests.map(\.trailers) == [["sum": "1"]])
        }
    }

    @Test func `a limit can count by the header of the key, and belongs to its route`() async throws {
        let digest = SHA256.hash(data: Array("second".utf8)).map { String(format: "%02x", $0) }.joined()
        let limit = "access: {rateLimit: {requests: 1, by: {header: x-api-key}}}"
        let policy = """
            access: {apiKeys: [\(GuardedGateway.key), {name: b, sha256: "\(digest)"}]}
            routes: [{to: api, query: {a: b}, \(limit)}, {to: api, \(limit)}]
            """
        try await GuardedGateway.run(policy, time: time) { front throws in
            for (path, key) in [("/", "abc"), ("/", "second"), ("/?a=b", "abc")] {
                #expect(try await front.admitted(of: 2, path, "x-api-key: \(key)") == 1)
            }
        }
    }

    @Test func `each user has a limit of their own`() async throws {
        let issuer = try await Issuer()
        let policy = """
            access: {jwt: {issuer: "\(issuer.url)", audience: api}, rateLimit: [{requests: 3}, {requests: 2, by: user}]}
            routes: {to: api}
            """
        try await GuardedGateway.run(policy, time: time) { front in
            let counts = [
                try await front.admitted(of: 5, "/"), try await front.admitted(of: 5, "/", issuer.header()),
                try await front.admitted(of: 5, "/", issuer.header(user: "bob")),
            ]
            #expect(counts == [0, 2, 1])
        }
    }
}
