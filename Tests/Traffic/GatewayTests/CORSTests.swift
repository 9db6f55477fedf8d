import TestSupport
import Testing

@testable import ApusGateway

@Suite struct CORSTests {
    private static let page = "https://app.example"

    private func routes(_ policy: CORSPolicy?) -> [GatewayRoute] {
        var route = GatewayRoute(.prefix("/api"), to: "api")
        route.cors = policy
        var only = GatewayRoute(.prefix("/only"), to: "api", methods: ["GET"])
        only.cors = policy
        return [route, only]
    }

    private func preflight(
        _ path: String, from origin: String = page, method: String = "POST", more: String = ""
    ) -> String {
        "OPTIONS \(path) HTTP/1.1\r\nHost: a\r\nOrigin: \(origin)\r\nAccess-Control-Request-Method: \(method)\r\n"
            + "\(more)\r\n"
    }

    private func sharing(_ response: RawResponse) -> [String: String] {
        let fields = response.headers.map { ($0.name.lowercased(), $0.value) }
        return Dictionary(
            fields.filter { $0.0.hasPrefix("access-control-") || $0.0 == "vary" }, uniquingKeysWith: { "\($0) | \($1)" }
        )
    }

    @Test func `the gateway responds to a preflight itself`() async throws {
        let server = try await ScriptedServer.start { _ in .ok("reached") }
        let policy = try CORSPolicy(
            origins: [Self.page], methods: ["GET", "POST"], headers: ["Authorization", "X-Own"],
            exposedHeaders: ["ETag"],
            allowsCredentials: true, maxAge: .seconds(60), allowsPrivateNetwork: true)
        try await Harness.run(routes: routes(policy), servers: [server]) { harness in
            let connection = try await harness.connect()
            try await connection.send(preflight("/api/x"))
            let answer = try await connection.response()
            #expect(answer.status == 204)
            #expect(
                sharing(answer) == [
                    "access-control-allow-origin": Self.page, "access-control-allow-credentials": "true",
                    "access-control-expose-headers": "ETag", "access-control-allow-methods": "GET, POST",
                    "access-control-allow-headers": "Authorization, X-Own", "access-control-max-age": "60",
                    "vary": "origin",
                ])
            try await connection.send(preflight("/api", more: "Access-Control-Request-Private-Network: true\r\n"))
            #expect(try await connection.response().header("access-control-allow-private-network") == "true")
            for origin in ["https://evil.example", "null", "\(Self.page).evil"] {
                try await connection.send(preflight("/api", from: origin))
                let rejection = try await connection.response()
                #expect(rejection.status == 403)
                #expect(rejection.isProblem)
                #expect(sharing(rejection) == ["vary": "origin"])
            }
            #expect(server.requests.isEmpty)
            // Without `Access-Control-Request-Method` this is not a preflight, so it reaches the service.
            try await connection.send("OPTIONS /api HTTP/1.1\r\nHost: a\r\nOrigin: \(Self.page)\r\n\r\n")
            #expect(try await connection.response().bodyText == "reached")
            await connection.close()
        }
    }

    @Test func `the CORS headers of a service are replaced`() async throws {
        let own =
            "Access-Control-Allow-Origin: *\r\nAccess-Control-Allow-Credentials: true\r\nAccess-Control-Max-Age: 1\r\n"
        let server = try await ScriptedServer.start { request in
            .ok("x", headers: own + (request.path.hasSuffix("vary") ? "Vary: Accept, Origin\r\n" : ""))
        }
        try await Harness.run(routes: routes(CORSPolicy(origins: [Self.page])), servers: [server]) { harness in
            let allowed = ["access-control-allow-origin": Self.page, "vary": "origin"]
            for (origin, expected) in [
                ("Origin: \(Self.page)\r\n", allowed), ("Origin: https://evil.example\r\n", ["vary": "origin"]),
                ("", ["vary": "origin"]), ("Origin: \(Self.page)\r\nOrigin: \(Self.page)\r\n", ["vary": "origin"]),
            ] {
                let response = try await harness.get("/api", headers: origin)
                #expect(response.bodyText == "x", "only a browser keeps pages apart")
                #expect(sharing(response) == expected)
            }
            let varied = try await harness.get("/api/vary", headers: "Origin: \(Self.page)\r\n")
            #expect(sharing(varied) == ["access-control-allow-origin": Self.page, "vary": "Accept, Origin"])
            #expect(server.requests.first?.header("origin") == Self.page, "the service may want to know")
        }
        // With `*`, the headers are the same for every origin.
        try await Harness.run(routes: routes(CORSPolicy(origins: ["*"])), servers: [server]) { harness in
            harness.set([])
            let response = try await harness.get("/api")
            #expect(sharing(response) == ["access-control-allow-origin": "*"])
        }
    }

    @Test func `a page can read why the gateway rejected its request`() async throws {
        let server = try await ScriptedServer.start { _ in .hangUp }
        let field = "Origin: \(Self.page)\r\n"
        let policy = try CORSPolicy(origins: [Self.page])
        let ofRoute = [
            ("DELETE /only HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 405),
            ("GET /api HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 502),
            ("POST /api HTTP/1.1\r\nHost: a\r\n\(field)Content-Length: 9999999\r\n\r\n", 413),
            ("POST /api HTTP/1.1\r\nHost: a\r\n\(field)Transfer-Encoding: chunked\r\n\r\nx\r\n", 400),
        ]
        try await Harness.run(routes: routes(policy)) { harness in
            harness.set([server.instance(of: "api")])
            for (text, status) in ofRoute {
                let response = try await harness.ask(text)
                #expect(response.status == status)
                #expect(response.header("access-control-allow-origin") == Self.page, "\(status)")
            }
            let elsewhere = try await harness.get("/nothing", headers: field)
            #expect(sharing(elsewhere).isEmpty)
        }
        let always = [
            ("GET /nothing HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 404), (preflight("/nothing"), 204),
            ("GET /../b HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 400),
            ("GET /api HTTP/1.1\r\nHost: a\r\n\(field)Expect: x\r\n\r\n", 417),
            ("GET /livez HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 200),
            ("GET /readyz HTTP/1.1\r\nHost: a\r\n\(field)\r\n", 200),
        ]
        try await Harness.run(
            routes: [GatewayRoute(.prefix("/api"), to: "api")], servers: [server], changing: { $0.cors = policy }
        ) { harness in
            for (text, status) in always + ofRoute.dropFirst() {
                let response = try await harness.ask(text)
                #expect(response.status == status)
                #expect(response.header("access-control-allow-origin") == Self.page, "\(status)")
            }
            // An unparsable request has no origin, and must not inherit that of the previous request.
            let connection = try await harness.connect()
            try await connection.send("GET /nothing HTTP/1.1\r\nHost: a\r\n\(field)\r\n")
            #expect(try await connection.response().status == 404)
            try await connection.send("GARBAGE\r\n\r\n")
            #expect(sharing(try await connection.response()) == ["vary": "origin"])
            await connection.close()
        }
    }

    @Test func `without a policy the CORS headers of a service are kept`() async throws {
        let server = try await ScriptedServer.start { _ in .status(204, headers: "Access-Control-Allow-Origin: *\r\n") }
        try await Harness.run(routes: routes(nil), servers: [server]) { harness in
            let answer = try await harness.ask(preflight("/api"))
            #expect(sharing(answer) == ["access-control-allow-origin": "*"])
            #expect(server.requests.first?.header("access-control-request-method") == "POST")
        }
        let policy = try CORSPolicy(origins: [Self.page])
        try await Harness.run(routes: routes(.nobody), servers: [server], changing: { $0.cors = policy }) { harness in
            let (closed, open) = (try await harness.ask(preflight("/api")), try await harness.ask(preflight("/other")))
            #expect(closed.status == 403 && open.status == 204)
        }
    }
}
