import ApusHTTP
import ApusTraffic
import Testing

@testable import ApusGateway

@Suite struct RoutingTests {
    private static let routes = [
        GatewayRoute(.exact("/"), to: "dashboard"),
        GatewayRoute(.prefix("/users"), to: "user"),
        GatewayRoute(.prefix("/users/admin"), to: "admin"),
        GatewayRoute(.exact("/users/me"), to: "me"),
        GatewayRoute(.prefix("/orders"), to: "orders-read", methods: ["GET", "HEAD"]),
        GatewayRoute(.prefix("/orders"), to: "orders-write", methods: ["POST"]),
    ]

    private func resolve(_ path: String, _ method: String, _ routes: [GatewayRoute]) -> (
        RouteTable, RouteTable.Resolution?
    ) {
        let table = RouteTable(GatewayPolicy(routes), listener: "default", settings: GatewaySettings())
        let head = try? RequestHead(method: method, url: "http://shop.example" + path, headers: [])
        return (table, head.map { table.resolve($0, isTLS: false) })
    }

    private func service(_ path: String, _ method: String = "GET", routes: [GatewayRoute] = routes) -> String? {
        guard case (let table, .rule(let index)) = resolve(path, method, routes) else { return nil }
        return routes[table.rules.rules[index].route].service
    }

    @Test func theMostSpecificRouteWins() {
        #expect(service("/") == "dashboard")
        #expect(service("/users") == "user")
        #expect(service("/users/") == "user")
        #expect(service("/users/7") == "user")
        #expect(service("/usersx") == nil)
        #expect(service("/Users") == nil)
        #expect(service("/users/admin") == "admin")
        #expect(service("/users/administrator") == "user")
        #expect(service("/users/me") == "me")
        #expect(service("/users/me/x") == "user")
        #expect(service("/nothing") == nil)
    }

    @Test func methodsChooseAmongEqualPaths() {
        #expect(service("/orders", "GET") == "orders-read")
        #expect(service("/orders/1", "POST") == "orders-write")
        guard case (_, .reply(let response, route: 4)) = resolve("/orders", "DELETE", Self.routes) else {
            Issue.record("DELETE was not refused by the first route of the path")
            return
        }
        #expect(response.status == 405 && response.headers.contains { $0 == ("allow", "GET, HEAD, POST") })
    }

    @Test func `a hidden path stays hidden under a catch-all route`() {
        let open = [GatewayRoute(.prefix("/"), to: "all")]
        for (path, found) in [
            ("/internal", false), ("/internal/x", false), ("/INTERNAL/x", false), ("/internals", true), ("/x", true),
        ] {
            #expect((service(path, routes: open) == "all") == found, "\(path)")
        }
    }

    @Test(arguments: ["/..", "/../a", "/%2e%2e/a", "/a/../..", "/a//..%2F..", "/a%00", "/a%", "/a%2", "/a%zz"])
    func `a path that nginx rejects is rejected`(path: String) {
        #expect(throws: RequestFault.ambiguousPath) {
            try Array(path.utf8).withUnsafeBytes { bytes throws(RequestFault) in try RoutingPath(bytes) }
        }
    }

    @Test(arguments: [
        ("/", "/"), ("/a/", "/a/"), ("/a.b/c", "/a.b/c"), ("/.well-known/x", "/.well-known/x"), ("/...", "/..."),
        ("/%61pi", "/api"), ("/a%20b", "/a b"), ("/a%252e%252e", "/a%2e%2e"), ("/caf%C3%A9", "/café"),
        ("/a;b/c", "/a;b/c"), ("//a//b//", "/a/b/"), ("/a/%2F/b", "/a/b"), ("/a/./b/../c", "/a/c"), ("/a/..", "/"),
        ("/a%2f.%2e%2Fb", "/b"), ("/a/..;/b", "/a/..;/b"), ("/a\\..\\b", "/a\\..\\b"),
    ])
    func `routes see a path as nginx does`(path: String, expected: String) throws {
        let raw = Array(path.utf8)
        let decoded = try raw.withUnsafeBytes { bytes throws(RequestFault) in try RoutingPath(bytes) }
        #expect(String(decoding: decoded?.bytes ?? raw, as: UTF8.self) == expected)
    }

    @Test func `the readings of a path are bounded`() {
        let path = "/users" + String(repeating: "/a;b//..%2F%5c%252e\\.%2e/c", count: 300)
        guard case (_, .rejected(.ambiguousPath)) = resolve(path, "GET", Self.routes) else {
            Issue.record("the path was not rejected")
            return
        }
    }
}
