import ApusAuthorization
import ApusMesh
import ApusPrimitives
import ApusSecurity
import ApusText
import Foundation
import TestSupport
import Testing

struct TokenGateTests {
    private let issuer = TestIssuer()
    private let plain = #"{"iss":"i","sub":"s"}"#

    private func start(_ fields: String = "", and policies: [String] = [], clock: WallClock = .system) async throws
        -> RunningGuard
    {
        let spec = "{jwtRules: [{issuer: i, jwks: '\(try issuer.keys)', \(fields)}]}"
        return try await RunningGuard.loaded([object("RequestAuthentication foo/jwt", spec)] + policies, clock: clock)
    }

    private func bearer(_ token: String) -> MeshRequest { .get(headers: ["authorization": "Bearer \(token)"]) }

    @Test func `a token's signature is verified once, and the token is removed from the request`() async throws {
        let (running, request) = (try await start(), bearer(try issuer.token(plain)))
        #expect(running.policy.check(request) == .pending)
        let admission = try #require(await running.admission(request))
        #expect(admission.removedHeaders == ["authorization"] && admission.claims?.principal == "i/s")
        #expect(running.policy.check(request) == .allow(admission))
        #expect(try await start("forwardOriginalToken: true").admission(request)?.changesNothing == true)
    }

    @Test func `a forged, unsigned or duplicated token gets 401, and another scheme is ignored`() async throws {
        let (running, good) = (try await start(), try issuer.token(plain))
        let unsigned = [#"{"alg":"none"}"#, plain, "x"].map { Base64URL.encode($0.utf8) }.joined(separator: ".")
        for token in [try TestIssuer().token(plain), unsigned, "\(good),Bearer \(good)", try issuer.token("[]")] {
            #expect(await running.status(bearer(token)) == 401, "\(token)")
        }
        #expect(await running.status(.get(headers: ["authorization": "bearer x"])) == 401)
        #expect(await running.admission(.get(headers: ["authorization": "Basic YTpi"])) == .init())
        #expect(running.lines.contains { $0.contains("RequestAuthentication foo/jwt") && $0.contains("signature") })
    }

    @Test(arguments: [
        (#""is_anonymous":true"#, 401), (#""firebase":{"sign_in_provider":"anonymous"}"#, 401),
        (#""is_anonymous":false"#, 200), (#""firebase":{"sign_in_provider":"password"}"#, 200),
    ])
    func `an anonymous sign-in gets 401 unless the rule allows it`(claim: String, status: Int) async throws {
        let request = bearer(try issuer.token(#"{"iss":"i","sub":"s",\#(claim)}"#))
        #expect(try await start().status(request) == status)
        #expect(try await start("allowsAnonymousUsers: true").status(request) == 200)
    }

    @Test func `a token holds from a minute before its start to a minute after its end, remembered or not`()
        async throws
    {
        let now = Locked(Int64.zero)
        let running = try await start(clock: WallClock { now.withLock { $0 * 1000 } })
        let request = bearer(try issuer.token(#"{"iss":"i","nbf":1000,"exp":2000}"#))
        for (seconds, status): (Int64, Int) in [(939, 401), (940, 200), (2060, 200), (2061, 401)] {
            now.withLock { $0 = seconds }
            #expect(await running.status(request) == status, "at \(seconds)")
        }
        #expect(await running.status(bearer(try issuer.token(#"{"iss":"i","exp":"never"}"#))) == 401)
    }

    @Test func `tokens are looked for where the rule says, and only there`() async throws {
        let token = try issuer.token(plain)
        #expect(try await start().admission(.get("/a?x=1&access_token=\(token)&y"))?.path == "/a?x=1&y")
        let running = try await start(
            "fromHeaders: [{name: X-JWT, prefix: 'Token '}, x-iap], fromParams: [t], fromCookies: [auth]")
        for request: MeshRequest in [
            .get(headers: ["x-jwt": "Token \(token)"]), .get(headers: ["x-iap": token]), .get("/?%74=\(token)"),
            .get(headers: ["cookie": "a=b; auth=\"\(token)\""]),
        ] {
            #expect(await running.admission(request)?.claims?.principal == "i/s")
        }
        for request: MeshRequest in [
            .get(headers: ["x-jwt": token]), .get("/?t=\(token)&t=other"), .get(headers: ["cookie": "auth=x"]),
            .get("/?t=bad", headers: ["x-iap": token]),
        ] {
            #expect(await running.status(request) == 401)
        }
        #expect(await running.admission(bearer("ignored")) == .init())
        #expect(!running.lines.joined().contains(token))
    }

    @Test func `claims are copied to headers, and a caller's own copies are removed`() async throws {
        let claims = [
            "g": "group", "n": "a.n", "b": "flag", "u": "http://a.b/c", "l": "list", "e": "evil", "m": "missing",
        ]
        let outputs = claims.map { "{header: X-\($0), claim: '\($1)'}" }.joined(separator: ", ")
        let running = try await start(
            "outputPayloadToHeader: x-payload, outputClaimToHeaders: [\(outputs)]",
            and: [
                object("AuthorizationPolicy foo/p", "{rules: [{when: [{key: 'request.headers[x-g]', values: [ops]}]}]}")
            ])
        let payload =
            #"{"iss":"i","group":"ops","a":{"n":7},"flag":true,"http://a.b/c":"u","list":["a"],"evil":"a\r\nb: c"}"#
        let admission = try #require(await running.admission(bearer(try issuer.token(payload))))
        #expect(
            admission.addedHeaders.map { "\($0.name): \($0.value)" }
                == ["x-b: true", "x-g: ops", "x-n: 7", "x-payload: \(Base64URL.encode(payload.utf8))", "x-u: u"])
        #expect(admission.removedHeaders.contains("x-m"))
        #expect(await running.status(.get(headers: ["x-g": "ops"])) == 403)
        #expect(try await start("outputPayloadToHeader: x-payload").admission(.get())?.removedHeaders == ["x-payload"])
    }

    @Test func `keys are fetched or discovered, and are kept while their issuer is unavailable`() async throws {
        let (folder, port) = (try TemporaryDirectory(), try await freePorts(1)[0])
        let url = "http://127.0.0.1:\(port)"
        try FileManager.default.createDirectory(atPath: folder.file(".well-known"), withIntermediateDirectories: false)
        let metadata = #"{"issuer":"\#(url)","jwks_uri":"\#(url)/keys"}"#
        for (name, text) in [("keys", try issuer.keys), (".well-known/openid-configuration", metadata)] {
            try text.write(toFile: folder.file(name), atomically: true, encoding: .utf8)
        }
        let server = try BackgroundProgram(
            ["python3", "-u", "-m", "http.server", "\(port)", "--bind", "127.0.0.1", "--directory", folder.path])
        try await server.wait(for: "Serving HTTP")
        let rules =
            "[{issuer: i, jwksUri: '\(url)/keys'}, {issuer: '\(url)'}, {issuer: lost, jwksUri: '\(url)/no'}, {issuer: x}]"
        let running = try await RunningGuard.loaded([object("RequestAuthentication foo/jwt", "{jwtRules: \(rules)}")])
        for name in ["i", url] {
            try await eventually { try await running.status(bearer(issuer.token(#"{"iss":"\#(name)"}"#))) == 200 }
        }
        for name in ["lost", "x"] {
            #expect(await running.status(bearer(try issuer.token(#"{"iss":"\#(name)"}"#))) == 401)
        }
        try await running.waitForLine("cannot fetch the keys for RequestAuthentication foo/jwt")
        try await server.end(SIGKILL)
        #expect(await running.status(bearer(try issuer.token(plain))) == 200)
    }
}
