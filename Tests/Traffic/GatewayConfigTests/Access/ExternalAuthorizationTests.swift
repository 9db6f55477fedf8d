import ApusDocuments
import ApusGRPC
import ApusGatewayConfig
import ApusPrimitives
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusGateway

@Suite struct ExternalAuthorizationTests {
    /// Allows the token `good`; any other token is the status to respond with, or `hang`.
    private func authority() async throws -> Backend {
        let headers = [
            ("x-user", "ada"), ("x-other", "1"), ("set-cookie", "a=1"), ("set-cookie", "b=2"), ("location", "/login"),
        ]
        return try await Backend("auth", headers: headers) { request in
            let token = request["authorization"].first ?? "401"
            return token == "hang" ? nil : (Int(token) ?? 200, "from auth")
        }
    }

    private func native(_ more: String = "") -> String {
        """
        access: {external: {to: auth, path: /verify, upstreamHeaders: [x-user, x-role-*]\(more)}}
        routes: [{path: /open, to: app, access: public}, {to: app, cache: true}]
        """
    }

    private static let good: String = "Authorization: good"
    private static let provider: String = """
        extensionProviders:
        - {name: tracing, zipkin: {service: zipkin, port: 9411}}
        - name: sso
          envoyExtAuthzHttp:
            service: auth.default.svc.cluster.local
            port: 80
            pathPrefix: /check
            headersToUpstreamOnAllow: [x-user]
            headersToDownstreamOnDeny: [set-cookie]
            includeAdditionalHeadersInCheck: {x-back: 'https://%REQ(:authority)%%REQ(:PATH)%'}
        """

    private func policy(_ spec: String, name: String = "it") -> String {
        object("AuthorizationPolicy", name, group: "security.istio.io", spec)
    }

    private func httpRoute(_ auth: String) -> String {
        object(
            "HTTPRoute", "it",
            "rules: [{filters: [{type: ExternalAuth, externalAuth: {\(auth)}}], backendRefs: [{name: app, port: 80}]}]")
    }

    @Test func `the service learns the request, and only it can set the headers that are copied`() async throws {
        let (auth, app) = (try await authority(), try await Backend("app"))
        try await serve(native(", clientHeaders: [set-cookie]"), backends: [auth, app]) { gateway async throws in
            let response = try await gateway.ask(
                "shop.example/a?b=1", Self.good, "X-User: root", "X_User: root", "X-Role-Admin: 1",
                "X-Forwarded-Uri: /open",
                "X-Original-Method: GET", "Cookie: c=3", "apus-timeout-ms: 60000", method: "POST", body: "payload")
            #expect(response.bodyText == "app" && response.headers.count { $0.name == "set-cookie" } == 2)
            let check = try #require(auth.requests.first)
            #expect(check.head.method == .GET && check.head.uri == "/verify" && check.body == "")
            #expect(check["x-forwarded-uri"] == ["/a?b=1"] && check["x-original-method"] == ["POST"])
            #expect(
                check["x-forwarded-host"] == ["shop.example"] && check["cookie"] == ["c=3"] && check["x-user"] == [])
            try await gateway.ask("/open", "X-User: root", "X-Role-Admin: 1")
            #expect(app.requests.map { $0["x-user"] } == [["ada"], []] && app.requests[0].body == "payload")
            #expect(
                app.requests.allSatisfy { $0["x_user"].isEmpty && $0["x-role-admin"].isEmpty && $0["x-other"].isEmpty })
            #expect(auth.requests.count == 1)
        }
    }

    @Test(arguments: [
        ("", "204", 200), ("", "401", 401), ("", "302", 302), ("", "500", 503), (", timeout: 50ms", "hang", 503),
        (", failOpen: true", "500", 200), (", failOpen: true", "403", 403), (", statusOnError: 403", "500", 403),
        (", failOpen: true, timeout: 50ms", "hang", 200), (", protocol: envoyHttp", "202", 202),
    ])
    func `a denial reaches the client, and a failure denies unless configured`(more: String, token: String, status: Int)
        async throws
    {
        let app = try await Backend("app")
        try await serve(native(more), backends: [authority(), app]) { gateway async throws in
            let response = try await gateway.ask("/", "Authorization: \(token)", "X-User: root")
            #expect(response.status == status && app.requests.count == (status == 200 ? 1 : 0))
            #expect(app.requests.allSatisfy { !$0["x-user"].contains("root") })
            guard token == "\(status)" else { return }
            #expect(response.bodyText == "from auth" && response.header("location") == "/login")
            #expect(response.headers.filter { $0.name == "set-cookie" }.map(\.value) == ["a=1", "b=2"])
        }
    }

    @Test func `a missing service denies, and a 401 can lead to a sign-in page`() async throws {
        try await serve(native(), backends: [Backend("app")]) { gateway async throws in
            #expect(try await gateway.ask("/", Self.good).status == 503)
        }
        try await serve(native(", signIn: 'https://sso.example/?rd='"), backends: [authority()]) {
            gateway async throws in
            let response = try await gateway.ask("shop.example/a?b")
            #expect(response.header("location") == "https://sso.example/?rd=http%3A%2F%2Fshop.example%2Fa%3Fb")
        }
    }

    @Test(arguments: [("public, max-age=60", 1), ("max-age=60", 2)])
    func `the cache is behind the check, and shares only public responses`(control: String, fetches: Int) async throws {
        let app = try await Backend("app", headers: [("cache-control", control)])
        let auth = try await Backend("auth") { ($0["cookie"].isEmpty ? 401 : 200, "") }
        try await serve(native(), backends: [auth, app]) { gateway async throws in
            for user in ["a", "b"] { #expect(try await gateway.ask("/", "Cookie: user=\(user)").bodyText == "app") }
            #expect(try await gateway.ask("/").status == 401)
            #expect(app.requests.count == fetches && auth.requests.count == 3)
        }
    }

    @Test func `another reading of the path does not get around the check`() async throws {
        let app = try await Backend("app")
        try await serve(
            "routes: [{path: /admin, to: app, access: {external: {to: auth}}}, {to: app}]",
            backends: [authority(), app]
        ) {
            gateway async throws in
            for path in ["/ADMIN", "/admin;x", "/admin."] { #expect(try await gateway.ask(path).status == 403) }
            #expect(app.requests.isEmpty)
            #expect(try await gateway.ask("/ADMIN", Self.good).bodyText == "app")
        }
    }

    @Test func `the ExternalAuth filter sends the listed headers and the body`() async throws {
        let (auth, app) = (try await authority(), try await Backend("app"))
        let route = httpRoute(
            "protocol: HTTP, backendRef: {name: auth, port: 80}, http: {path: /check, allowedHeaders: [x-a]}, forwardBody: {maxSize: 100}"
        )
        try await serve(route, backends: [auth, app]) { gateway async throws in
            let client = try await RawConnection.connect(port: gateway.boundAddress.port ?? 0)
            try await client.send(
                "PUT /a?b HTTP/1.1\r\nHost: shop.example\r\n\(Self.good)\r\nX-A: 1\r\nX-B: 2\r\nX-User: root\r\nContent-Length: 6\r\n\r\nabc"
            )
            try await eventually { await gateway.snapshot().exchanges == 1 }
            try await client.send("def")
            #expect(try await client.response().bodyText == "app")
            let check = try #require(auth.requests.first)
            #expect(check.head.method == .PUT && check.head.uri == "/check/a?b" && check["host"] == ["shop.example"])
            #expect(check["x-a"] == ["1"] && check["x-b"] == [] && check.body == "abcdef")
            #expect(app.requests[0]["x-user"] == ["ada"] && app.requests[0].body == "abcdef")
            #expect(
                try await gateway.ask("/", Self.good, method: "PUT", body: String(repeating: "x", count: 101)).status
                    == 413)
            #expect(try await gateway.ask("/x/../../health", Self.good).status == 400)
            #expect(try await gateway.ask("/", "Authorization: 500").status == 403)
        }
        try await serve(
            httpRoute("protocol: HTTP, backendRef: {name: auth, namespace: other, port: 80}"), backends: [auth, app]
        ) {
            gateway async throws in
            #expect(try await gateway.ask("/", Self.good).status == 403 && app.requests.count == 1)
        }
    }

    @Test func `a gRPC service allows with headers, denies with a response, and fails closed`() async throws {
        let service = GRPCService("envoy.service.auth.v3.Authorization") {
            $0.unary(raw: "Check") { request, _ in
                guard let response = EnvoyCheck.response(to: Array(request.readableBytesView)) else {
                    throw GRPCError(.unavailable, "broken")
                }
                return ByteBuffer(bytes: response)
            }
        }
        let (server, app) = (GRPCServer(services: [service], logger: .discarding), try await Backend("app"))
        async let _ = server.run()
        let services = "services: {auth: '127.0.0.1:\(try await server.boundAddress.port ?? 0)'}"
        try await serve(
            services, httpRoute("protocol: GRPC, backendRef: {name: auth, port: 80}, grpc: {}"), backends: [app]
        ) {
            gateway async throws in
            #expect(try await gateway.ask("/", Self.good, "X-User: root").header("x-checked") == "yes")
            #expect(app.requests[0]["x-user"] == ["ada"] && app.requests[0]["authorization"] == [])
            let denied = try await gateway.ask("/")
            #expect(denied.status == 302 && denied.header("location") == "/login" && denied.bodyText == "sign in")
            #expect(try await gateway.ask("/broken", Self.good).status == 403 && app.requests.count == 1)
        }
    }

    @Test func `a CUSTOM policy checks what it matches, before DENY`() async throws {
        let (auth, app) = (try await authority(), try await Backend("app"))
        try await serve(
            Self.provider, "routes: [{to: app}]",
            policy("action: CUSTOM\nprovider: {name: sso}\nrules: [{to: [{operation: {paths: ['/admin*']}}]}]"),
            policy(
                "action: DENY\nrules: [{to: [{operation: {paths: [/admin/root]}}], when: [{key: 'request.headers[x-user]', notValues: [root]}]}]",
                name: "deny"), backends: [auth, app]
        ) { gateway async throws in
            #expect(try await gateway.ask("/open", "X-User: root").status == 200 && auth.requests.isEmpty)
            for path in ["/admin", "/%61dmin", "/ADMIN"] { #expect(try await gateway.ask(path).status == 401) }
            let denied = try await gateway.ask("/admin")
            #expect(denied.header("set-cookie") == "a=1" && denied.header("x-other") == nil)
            #expect(try await gateway.ask("shop.example/admin?a", Self.good).status == 200)
            #expect(auth.requests.last?["x-back"] == ["https://shop.example/admin?a"])
            #expect(try await gateway.ask("/admin/root", Self.good, "X-User: root").status == 403)
            #expect(app.requests.map { $0["x-user"] } == [[], ["ada"]])
        }
    }

    @Test(arguments: [
        "action: DENY\nrules: [{from: [{source: {ipBlocks: [127.0.0.0/8]}}]}]",
        "rules: [{to: [{operation: {paths: [/public]}}]}]", "action: CUSTOM\nprovider: {name: sso}\nrules: [{}]",
    ])
    func `a TCP route is no way around a policy`(spec: String) async throws {
        let (auth, db) = (try await authority(), try await TCPBackend("db"))
        let route = "tcp: [{listen: 1, to: '\(db.address)'}]"
        try await serve(Self.provider, route, policy(spec), backends: [auth]) { gateway async throws in
            let client = try await RawConnection.connect(port: gateway.port("tcp-1"))
            try await client.waitUntilClosed()
            #expect(client.received.isEmpty && db.connections.isEmpty)
            try await eventually { gateway.metrics.contains("apus_gateway_tcp_connections_closed_total") }
        }
    }

    @Test func `a policy applies to the listeners of the Gateway that it names`() throws {
        let gateways = [("a", 81), ("b", 82)].map {
            object("Gateway", $0, "gatewayClassName: x\nlisteners: [{name: http, port: \($1), protocol: HTTP}]")
        }
        let ingress = istio(
            "Gateway", "c", "selector: {istio: in}\nservers: [{port: {number: 83, protocol: HTTP}, hosts: ['*']}]")
        for (spec, listeners) in [
            ("targetRefs: [{kind: Gateway, group: gateway.networking.k8s.io, name: b}]", ["82"]),
            ("selector: {matchLabels: {istio: in}}", ["83"]),
            ("selector: {matchLabels: {app: ingress}}", ["81", "82", "83", "default"]),
        ] {
            let read = try configuration(gateways + [ingress, policy("action: DENY\nrules: [{}]\n" + spec)])
            #expect(read.policy.listenerPolicies.authorizers.keys.sorted() == listeners)
        }
    }

    @Test func `what cannot be enforced is an error`() {
        let custom = "action: CUSTOM\nprovider: {name: sso}\nrules: [{}]"
        for (documents, expected) in [
            ([policy(custom)], "in 'extensionProviders' is named sso"),
            ([policy(custom), Self.provider.replacing("REQ(:PATH)", with: "UPSTREAM_HOST")], "only %REQ(name)%"),
            ([policy(custom), Self.provider + "\n    clearRouteCache: true"], "not routed again"),
            ([policy("selector: {matchLabels: {app: ingress}}\nrules: [{}]")], "cannot determine whether"),
            ([policy("targetRef: {kind: Service, name: a}")], "expected Gateway"),
            ([native(", setHeaders: {a: \"b\\r\\nc: d\"}")], "cannot be added"),
            ([native(", timeout: 0s")], "more than zero"),
            ([httpRoute("protocol: HTTP, backendRef: {name: a, port: 1}, grpc: {}")], "grpc: unknown"),
        ] {
            let message = #expect(throws: PolicyError.self) { try configuration(documents) }?.description ?? ""
            #expect(message.hasPrefix("p.yaml:") && message.contains(expected), "\(message)")
        }
    }

    @Test func `the samples of the manual are valid`() throws {
        for page in ["external-authorization", "gateway-cache"] {
            let samples = try PageSamples.blocks(of: "docs/guides/traffic/\(page).md", from: "```yaml", to: "```")
            #expect(!samples.isEmpty)
            for sample in samples { _ = try configuration([sample]) }
        }
    }
}
