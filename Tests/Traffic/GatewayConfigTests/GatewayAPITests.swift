import ApusGateway
import NIOCore
import NIOHTTP1
import TestSupport
import Testing

@Suite struct GatewayAPITests {
    private func route(_ name: String = "it", _ head: String = "", kind: String = "HTTPRoute", rules: String...)
        -> String
    {
        object(kind, name, "\(head)\nrules:\n" + rules.map { "- {\($0)}\n" }.joined())
    }

    /// A filter that names the rule in the response.
    private func tag(_ name: String) -> String {
        "filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: rule, value: \(name)}]}}]"
    }

    @Test func `the most specific match wins, whatever the order`() async throws {
        try await serve(
            route(
                rules: tag("all"), "matches: [{queryParams: [{name: q, value: 1}]}], \(tag("query"))",
                "matches: [{headers: [{name: H, value: 1}]}], \(tag("header"))",
                "matches: [{method: PUT}], \(tag("method"))",
                "matches: [{path: {value: /a/}}], \(tag("prefix"))",
                "matches: [{path: {type: Exact, value: /a}}], \(tag("exact"))"),
            route("named", "hostnames: ['*.example']", rules: "matches: [{method: PUT}], \(tag("host"))")
        ) { gateway async throws in
            for (method, url, header, rule) in [
                ("GET", "/ab", 0, "all"), ("GET", "/?q=1", 0, "query"), ("GET", "/?q=1", 1, "header"),
                ("PUT", "/", 1, "method"),
                ("PUT", "/a/b", 1, "prefix"), ("PUT", "/a", 1, "exact"), ("PUT", "x.y.example/a", 1, "host"),
                ("GET", "x.example/a", 0, "exact"),
            ] {
                #expect(try await gateway.ask(url, "h: \(header)", method: method).header("rule") == rule)
            }
        }
    }

    @Test func `listeners decide which routes attach, and isolate their hosts`() async throws {
        let listeners = """
            listeners:
            - {name: any, port: 80, protocol: HTTP}
            - {name: idle, port: 80, protocol: HTTP, hostname: idle.example}
            - name: team
              port: 81
              protocol: HTTP
              allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {edge: open}}}}
            """
        let parent = "parentRefs: [{name: edge, namespace: default}]"
        try await serve(
            object("Gateway", "edge", listeners),
            "{apiVersion: v1, kind: Namespace, metadata: {name: b, labels: {edge: open}}}",
            route("own", "parentRefs: [{name: edge, sectionName: any}]", rules: tag("own")),
            route("a/it", parent, rules: tag("a")), route("b/it", parent, rules: tag("b"))
        ) { gateway async throws in
            #expect(try await gateway.ask("/", on: "80").header("rule") == "own")
            #expect(try await gateway.ask("/", on: "81").header("rule") == "b")
            #expect(try await gateway.ask("idle.example", on: "80").status == 404)
        }
    }

    @Test(arguments: [("cart", 200), ("other", 500)])
    func `a backend in another namespace needs a grant`(granted: String, status: Int) async throws {
        let from = "from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: default}]"
        try await serve(
            route(rules: "backendRefs: [{name: cart, namespace: b, port: 80}]"),
            object("ReferenceGrant", "b/it", "\(from)\nto: [{group: '', kind: Service, name: \(granted)}]"),
            backends: [Backend("cart.b")]
        ) { gateway async throws in #expect(try await gateway.ask("/").status == status) }
    }

    @Test(arguments: [
        ("scheme: https", "https://h/a/b?q"), ("hostname: new", "http://new:81/a/b?q"), ("port: 80", "http://h/a/b?q"),
        ("path: {type: ReplacePrefixMatch, replacePrefixMatch: /}", "http://h:81/b?q"),
    ])
    func `a redirect keeps what it does not name`(redirect: String, location: String) async throws {
        try await serve(
            route(
                rules:
                    "matches: [{path: {value: /a}}], filters: [{type: RequestRedirect, requestRedirect: {\(redirect)}}]"
            )
        ) {
            let response = try await $0.ask("h:81/a/b?q")
            #expect(response.status == 302 && response.header("location") == location)
        }
    }

    @Test func `a mirror gets the rewritten request without the backend's own headers`() async throws {
        let (cart, copy) = try await (Backend("cart"), Backend("copy"))
        let rules = """
            rules:
            - filters:
              - {type: URLRewrite, urlRewrite: {hostname: inner, path: {type: ReplaceFullPath, replaceFullPath: /new}}}
              - {type: RequestMirror, requestMirror: {backendRef: {name: copy}}}
              backendRefs:
              - name: cart
                filters: [{type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: key, value: k}]}}]
            """
        try await serve(object("HTTPRoute", "it", rules), backends: [cart, copy]) { gateway async throws in
            try await gateway.ask("/old", "apus-mirror: forged", method: "POST", body: "order")
            try await eventually { !copy.requests.isEmpty }
            let seen = (cart.requests + copy.requests).map {
                [[$0.head.uri, $0.body], $0["host"], $0["key"], $0["apus-mirror"]]
            }
            #expect(seen.map { $0.joined().joined(separator: " ") } == ["/new order inner k", "/new order inner 1"])
        }
    }

    @Test func `CORS wildcards are echoed`() async throws {
        let cors = "{allowOrigins: ['https://*.a.example'], allowMethods: ['*'], allowCredentials: true}"
        try await serve(route(rules: "filters: [{type: CORS, cors: \(cors)}]")) { gateway async throws in
            for (origin, expected) in [
                ("https://x.y.a.example", ["https://x.y.a.example", "PUT", "true"]), ("https://xa.example", []),
            ] {
                let response = try await gateway.ask(
                    "/", "origin: \(origin)", "access-control-request-method: PUT", method: "OPTIONS")
                #expect(response.status == 200)
                #expect(
                    ["origin", "methods", "credentials"].compactMap { response.header("access-control-allow-" + $0) }
                        == expected)
            }
        }
    }

    @Test func `a GRPCRoute matches service and method, and forwards by HTTP 2`() async throws {
        let cart = try await Backend("cart")
        try await serve("routes: [{to: cart}]", backends: [cart]) { inner in
            try await serve(
                "services: {rpc: '127.0.0.1:\(inner.boundAddress.port ?? 0)'}",
                route(
                    kind: "GRPCRoute", rules: "matches: [{method: {method: Get}}], \(tag("method"))",
                    "matches: [{method: {service: shop.Cart}}], \(tag("service"))",
                    "matches: [{method: {service: shop.Cart, method: Add}}], backendRefs: [{name: rpc}], \(tag("both"))"
                )
            ) { gateway async throws in
                for (path, rule) in [
                    ("/x/Get", "method"), ("/shop.Cart/Get", "service"), ("/shop.Cart/Add", "both"),
                    ("/shop.Carts/Add", nil),
                ] {
                    #expect(try await gateway.ask(path, method: "POST").header("rule") == rule)
                }
                #expect(cart.requests.first?["via"].last?.hasPrefix("2") == true)
            }
        }
    }

    @Test(arguments: [
        istio(
            "Gateway", "it",
            "servers: [{port: {number: 443, protocol: HTTPS}, hosts: ['*'], tls: {mode: MUTUAL, credentialName: server}}]"
        ),
        object(
            "Gateway", "it",
            """
            tls: {frontend: {default: {validation: {caCertificateRefs: [{kind: ConfigMap, name: server}]}}}}
            listeners: [{name: a, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: server}]}}]
            """),
    ])
    func `both kinds of Gateway terminate TLS and require client certificates`(server: String) async throws {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        try folder.saveSecret("server", certificate: TestCertificates.server, key: TestCertificates.serverKey)
        try folder.saveSecret("client", certificate: TestCertificates.client, key: TestCertificates.clientKey)
        let listener = { (port: Int) in "listeners: [{name: a, port: \(port), protocol: HTTP}]" }
        try await serve("secrets: \(folder.path)", server) { inner in
            try await serve(
                "{secrets: \(folder.path), services: {inner: '127.0.0.1:\(inner.boundAddress.port ?? 0)'}}",
                object("Gateway", "known", listener(80) + "\ntls: {backend: {clientCertificateRef: {name: client}}}"),
                object("Gateway", "anonymous", listener(81)),
                object(
                    "BackendTLSPolicy", "it",
                    "targetRefs: [{name: inner}]\nvalidation: {hostname: localhost, caCertificateRefs: [{name: client}]}"
                ),
                route("it", "parentRefs: [{name: known}, {name: anonymous}]", rules: "backendRefs: [{name: inner}]")
            ) { gateway async throws in
                let passed = try await gateway.ask("/", on: "80")
                #expect(passed.status == 404 && passed.header("via") != nil)
                #expect(try await gateway.ask("/", on: "81").status >= 502)
            }
        }
    }
}
