import ApusCoordination
import ApusDocuments
import ApusGatewayConfig
import ApusResilience
import TestSupport
import Testing

@testable import ApusGateway

struct AccessRuleTests {
    let time = ManualTime()

    @Test func `address rules apply to the nearest hop that is not a trusted proxy`() async throws {
        let policy = """
            access: {allow: [10.0.0.0/8, "2001:db8::/32"], deny: 10.1.0.0/16}
            routes:
              - {path: /direct, to: api}
              - {path: /four, to: api, access: {allow: 0.0.0.0/0}}
              - {path: /six, to: api, access: {allow: "::/0"}}
              - {to: api, access: {trustedProxies: [127.0.0.1, 192.0.2.0/24], deny: 10.2.0.1}}
            """
        try await GuardedGateway.run(policy, time: time) { front throws in
            for (path, status) in [("/direct", 403), ("/four", 200), ("/six", 403)] {
                #expect(try await front.status(path, "X-Forwarded-For: 10.0.0.1") == status)
            }
            for hops in ["10.255.255.255", "x, 10.0.0.1:80, 192.0.2.7", "::ffff:10.0.0.1", "[2001:db8::1]:443"] {
                #expect(try await front.status("/", "X-Forwarded-For: \(hops)") == 200, "\(hops)")
            }
            for hops in [
                "", "11.0.0.0", "10.0.0.1, 11.0.0.1", "10.0.0.1, x", "::ffff:10.1.0.1", "10.2.0.1", "2001:db9::",
            ] {
                #expect(try await front.status("/", "X-Forwarded-For: \(hops)") == 403, "\(hops)")
            }
        }
    }

    @Test func `the default guards the routes of Istio and of Swift too`() async throws {
        let service = istio("VirtualService", "api", "hosts: [api]\nhttp: [{route: [{destination: {host: api}}]}]")
        try await GuardedGateway.run(service + "\n---\naccess: {allow: []}", time: time) { front in
            #expect(try await front.status("api/") == 403)
            var (settings, open) = (front.gateway.settings, GatewayRoute(.exact("/open"), to: "api"))
            (settings.access, open.access) = (AccessPolicy(), AccessPolicy())
            settings.access?.credentials = CredentialRules()
            try await front.gateway.update(settings: settings)
            try await front.gateway.update(routes: [open, GatewayRoute(.prefix("/"), to: "api")])
            #expect(try await [front.status("/"), front.status("/open")] == [401, 200])
        }
    }

    @Test func `a limit counts across threads and reloads, and sends Retry-After`() async throws {
        let policy = """
            threads: 2
            routes:
              - {path: /a, to: api, access: {rateLimit: {name: a, requests: 3, per: 1m}}}
              - {path: /b, to: api, access: {trustedProxies: 127.0.0.1, rateLimit: {requests: 1, by: address}}}
              - {path: /c, to: api, access: {rateLimit: {requests: 9, burst: 1, by: {header: tenant}}}}
            """
        try await GuardedGateway.run(policy, time: time) { front in
            #expect(try await front.admitted(of: 8, "/a") == 3)
            try await front.reload(policy)
            for wrong in [
                policy.replacing("1m", with: "1m, shared: true"), policy.replacing("burst: 1", with: "name: a"),
            ] {
                await #expect(throws: GatewayError.self) { try await front.reload(wrong) }
            }
            let rejection = try await front.gateway.ask("/a")
            #expect(rejection.status == 429 && rejection.header("retry-after") == "20")
            time.advance(by: .seconds(20))
            #expect(try await front.admitted(of: 3, "/a") == 1)
            for (client, count) in [("10.0.0.1", 1), ("10.0.0.2", 1), ("2001:db8::1", 1), ("2001:db8::2", 0)] {
                #expect(try await front.admitted(of: 2, "/b", "x-forwarded-for: \(client)") == count)
            }
            for header in ["tenant: a", "tenant: b", "other: a"] {
                #expect(try await front.admitted(of: 2, "/c", header) == 1)
            }
        }
    }

    @Test func `two gateways share a limit, and one that stops releases its share`() async throws {
        let store = EmbeddedStore(time: ManualTime().source)
        let policy = """
            routes:
              - {path: /all, to: api, access: {rateLimit: {name: all, requests: 10, per: 10ms, shared: true}}}
              - {path: /each, to: api, access: {rateLimit: {name: each, requests: 10, by: address, shared: true}}}
            """
        func settle(_ fronts: GuardedGateway...) async throws {
            try await eventually(within: .seconds(60)) {
                defer { time.advance(by: .milliseconds(50)) }
                let settled = fronts.flatMap(\.quotas).filter {
                    $0.standing == .granted && $0.instances == fronts.count && $0.share == 10 / Double(fronts.count)
                }
                return settled.count == 2 * fronts.count
            }
        }
        try await GuardedGateway.run(policy, time: time, store: store) { first in
            try await GuardedGateway.run(policy, time: time, store: store) { second in
                try await settle(first, second)
                for front in [first, second] {
                    #expect((1...5).contains(try await front.admitted(of: 10, "/all")))
                    #expect(try await front.admitted(of: 10, "/each") == 5)
                }
            }
            try await settle(first)
            #expect(try await first.admitted(of: 12, "/all") == 10)
        }
    }

    @Test(arguments: [
        ("", "has no value"), ("{apiKeys: }", "apiKeys: has no value"), ("private", "expected public"),
        ("{alow: 10.0.0.1}", "alow: unknown"), ("{allow: 10.0.0.1/8}", "bits set"),
        ("{deny: 10.0.0.0/33}", "not an IP"),
        ("{deny: ''}", "not an IP"), ("{scopes: a}", "needs 'jwt'"), ("{public: true, jwt: []}", "cannot be combined"),
        ("{jwt: {issuer: a}}", "'audience' is missing"), ("{jwt: {issuer: a, audience: b}}", "not an http"),
        ("{jwt: {issuer: a, audience: b, jwks: missing.json}}", "cannot read"), ("{jwt: {algorithms: none}}", "RS256"),
        ("{apiKeys: {name: a, sha256: abc}}", "64 hexadecimal"), ("{jwt: [], claimHeaders: {host: sub}}", "'host'"),
        ("{rateLimit: {requests: 0}}", "requests"), ("{rateLimit: {requests: 1, per: 0s}}", "period"),
        ("{rateLimit: {requests: 1, shared: true}}", "needs a name"),
    ])
    func `an invalid rule is rejected with its line`(access: String, words: String) throws {
        let error = try #require(throws: PolicyError.self) {
            try configuration(["routes: {to: api}\naccess: \(access)"])
        }
        #expect("\(error)".contains("p.yaml:2") && "\(error)".contains(words), "\(error)")
    }
}
