import NIOHTTP1
import TestSupport
import Testing

@Suite struct VirtualServiceTests {
    private let toCart = "route: [{destination: {host: cart}}]"

    private func service(_ routes: String...) -> String {
        istio("VirtualService", "it", "hosts: [cart]\nhttp:\n" + routes.map { "- {\($0)}\n" }.joined())
    }

    @Test(arguments: [
        ("uri: {prefix: /a}", "cart/ab", "cart/b"), ("uri: {exact: /a}, ignoreUriCase: true", "cart/A?x", "cart/a/"),
        ("uri: {regex: '/[0-9]+'}", "cart/%31", "cart/1a"), ("port: 81", "cart:81", "cart"),
        ("queryParams: {q: {exact: a b}}", "cart?x&q=a%20b", "cart?q=c&q=a%20b"),
        ("authority: {prefix: cart.}, method: {exact: GET}", "cart.default.svc.cluster.local", "CART"),
        ("withoutHeaders: {host: {exact: cart}, absent: {}}", "cart.default", "cart"),
    ])
    func `the first route that matches wins`(match: String, hit: String, miss: String) async throws {
        try await serve(service("match: [{\(match)}], directResponse: {status: 201}", "directResponse: {status: 202}"))
        { gateway async throws in
            #expect(try await gateway.ask(hit).status == 201)
            #expect(try await gateway.ask(miss).status == 202)
            #expect(try await gateway.ask("other").status == 404)
        }
    }

    @Test func `headers and weights choose among subsets`() async throws {
        let to = { (subset: String, weight: Int) in "{destination: {host: cart, subset: \(subset)}, weight: \(weight)}"
        }
        let subsets = ["a", "b", "c"].map { "\n- {name: \($0), labels: {version: \($0)}}" }.joined()
        try await serve(
            service(
                "match: [{headers: {user: {exact: ann}}}], route: [\(to("c", 0))]",
                "match: [{uri: {exact: /lost}}], route: [\(to("undefined", 0))]",
                "route: [\(to("a", 80)), \(to("b", 20)), \(to("c", 0))]"),
            istio("DestinationRule", "it", "host: cart.default.svc.cluster.local\nsubsets:" + subsets),
            backends: [Backend("cart/a"), Backend("cart/b"), Backend("cart/c")]
        ) { gateway async throws in
            #expect(try await gateway.tally(5, "cart", "User: ann") == ["cart/c": 5])
            #expect(try await gateway.ask("cart", "user: ann", "user: bob").bodyText != "cart/c")
            #expect(try await gateway.ask("cart/lost").status == 503)
            let counts = try await gateway.tally(150, "cart")
            #expect(counts.count == 2 && (1...70).contains(counts["cart/b"] ?? 0))
        }
    }

    @Test func `paths and headers are rewritten, but never into hidden paths or dot segments`() async throws {
        let cart = try await Backend("cart")
        let headers = "headers: {request: {set: {a: 100%%}, add: {b: two}, remove: [c]}, response: {remove: [server]}}"
        try await serve(
            "hide: /internal",
            service(
                "match: [{uri: {prefix: /old}}], rewrite: {uri: /, authority: inner}, \(headers), \(toCart)",
                "match: [{uri: {exact: /moved}}], redirect: {uri: /here, authority: new.example}",
                #"rewrite: {uriRegexRewrite: {match: '^/(\w+)/(\w+)$', rewrite: '/\2/\1'}}, "# + toCart),
            backends: [cart]
        ) { gateway async throws in
            #expect(try await gateway.ask("cart/older?q=1", "a: 0", "b: one", "c: 3").header("server") == nil)
            let seen = try #require(cart.requests.first)
            #expect(["host", "a", "b", "c"].map { seen[$0] } == [["inner"], ["100%"], ["one", "two"], []])
            for path in ["/x/y", "/old/internal", "/old../x", "/x/internal"] { try await gateway.ask("cart" + path) }
            #expect(cart.requests.map(\.head.uri) == ["/er?q=1", "/y/x"])
            let moved = try await gateway.ask("cart:81/moved?q")
            #expect(moved.status == 301 && moved.header("location") == "http://new.example/here?q")
        }
    }

    @Test func `retries and timeouts follow the route`() async throws {
        let cart = try await Backend("cart") { $0.head.uri == "/silent" ? nil : (500, "") }
        try await serve(
            service(
                "match: [{uri: {exact: /retry}}], retries: {attempts: 2, retryOn: 5xx}, \(toCart)",
                "match: [{uri: {exact: /silent}}], timeout: 0.05s, \(toCart)", toCart), backends: [cart]
        ) { gateway async throws in
            #expect(try await gateway.ask("cart/retry", method: "POST", body: "x").status == 500)
            #expect(try await gateway.ask("cart/once").status == 500)
            #expect(cart.requests.map(\.body) == ["x", "x", "x", ""])
            #expect(try await gateway.ask("cart/silent").status == 504)
        }
    }

    @Test func `faults delay and abort their share`() async throws {
        let (cart, all) = (try await Backend("cart"), "percentage: {value: 100.0}")
        try await serve(
            service(
                "match: [{uri: {exact: /abort}}], fault: {abort: {httpStatus: 418, \(all)}}, \(toCart)",
                "fault: {delay: {fixedDelay: 100ms, \(all)}, abort: {httpStatus: 418}}, \(toCart)"), backends: [cart]
        ) { gateway async throws in
            #expect(try await gateway.ask("cart/abort").status == 418)
            let took = try await ContinuousClock().measure { try await gateway.ask("cart", method: "PUT", body: "x") }
            #expect(took >= .milliseconds(100) && cart.requests.map(\.body) == ["x"])
        }
    }

    @Test func `preflights of other origins go to the service`() async throws {
        let cors = "corsPolicy: {allowOrigins: [{regex: 'https://a+'}], allowMethods: [PUT], maxAge: 1h}"
        try await serve(service("\(cors), \(toCart)"), backends: [Backend("cart")]) { gateway async throws in
            let put = "access-control-request-method: PUT"
            let good = try await gateway.ask("cart", "origin: https://aa", put, method: "OPTIONS")
            #expect(
                ["allow-origin", "allow-methods", "max-age"].map { good.header("access-control-" + $0) } == [
                    "https://aa", "PUT", "3600",
                ])
            let other = try await gateway.ask("cart", "origin: https://ab", put, method: "OPTIONS")
            #expect(other.bodyText == "cart" && other.header("access-control-allow-origin") == nil)
        }
    }

    @Test func `a Gateway serves its own hosts and delegates, and nothing of the mesh`() async throws {
        let servers = """
            servers:
            - {port: {number: 80, protocol: HTTP}, hosts: ['./*.shop.example']}
            - {port: {number: 80, protocol: HTTP}, hosts: [safe.example], tls: {httpsRedirect: true}}
            """
        try await serve(
            istio("Gateway", "edge", servers), service(toCart),
            istio(
                "VirtualService", "root",
                "hosts: ['*']\ngateways: [edge]\nhttp: [{match: [{uri: {prefix: /c}}], delegate: {name: leaf}}]"),
            istio("VirtualService", "leaf", "http: [{\(toCart)}]"),
            istio(
                "VirtualService", "other/it", "hosts: [a.shop.example]\ngateways: [default/edge]\nhttp: [{\(toCart)}]"),
            backends: [Backend("cart")]
        ) { gateway async throws in
            for (url, status) in [
                ("a.shop.example/c", 200), ("a.shop.example/d", 404), ("shop.example/c", 404), ("cart/c", 404),
            ] {
                #expect(try await gateway.ask(url, on: "80").status == status, "\(url)")
            }
            #expect(try await gateway.ask("safe.example:80/c", on: "80").header("location") == "https://safe.example/c")
            #expect(try await gateway.ask("cart").bodyText == "cart")
        }
    }
}
