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
        guard case (_, .answer(let response, route: 4)) = resolve("/orders", "DELETE", Self.routes) else {
            Issue.record("DELETE was not refused by the first route of the path")
            return
        }
        #expect(response.status == 405 && response.headers.contains { $0 == ("allow", "GET, HEAD, POST") })
    }

    @Test func whatIsHiddenStaysHiddenEvenUnderARouteForEverything() {
        let open = [GatewayRoute(.prefix("/"), to: "all")]
        for (path, found) in [
            ("/internal", false), ("/internal/x", false), ("/INTERNAL/x", false), ("/internals", true), ("/x", true),
        ] {
            #expect((service(path, routes: open) == "all") == found, "\(path)")
        }
    }

    @Test(arguments: [
        "/a/../b", "/..", "/a/..", "/../a", "/./a", "/a/.", "//", "//a", "/a//b", "/a//", "/%2e%2e/a", "/a/%2E./b",
        "/a/.%2e/b", "/a%2f..%2Fb", "/%2Fa", "/a%2F%2Fb", "/a%2F.", "/a%5cb", "/a\\b", "/..\\a", "/a%00", "/a%0ab",
        "/a%7f", "/a%", "/a%2",
        "/a%zz", "/a/..;/b", "/a/..;x=1/b", "/a/%2e%2e%3b/b", "/a/.;/b", "/%2e",
    ])
    func ambiguousPathsAreRefused(path: String) {
        #expect(throws: RequestFault.ambiguousPath) {
            try Array(path.utf8).withUnsafeBytes { bytes throws(RequestFault) in try RoutingPath(bytes) }
        }
    }

    @Test(arguments: [
        ("/", "/"), ("/a/", "/a/"), ("/a.b/c", "/a.b/c"), ("/.well-known/x", "/.well-known/x"), ("/...", "/..."),
        ("/%61pi", "/api"), ("/a%20b", "/a b"), ("/a%252e%252e", "/a%2e%2e"), ("/caf%C3%A9", "/café"),
        ("/a;b/c", "/a;b/c"),
    ])
    func otherPathsAreDecodedOnce(path: String, expected: String) throws {
        let raw = Array(path.utf8)
        let decoded = try raw.withUnsafeBytes { bytes throws(RequestFault) in try RoutingPath(bytes) }
        #expect(String(decoding: decoded?.bytes ?? raw, as: UTF8.self) == expected)
        #expect(decoded?.whole == nil)
    }

    @Test func anEscapedSlashIsReadInBothWays() throws {
        let path = try Array("/a%2Fb/%63%2fd".utf8).withUnsafeBytes { bytes throws(RequestFault) in
            try RoutingPath(bytes)
        }
        #expect(path?.bytes == Array("/a/b/c/d".utf8))
        #expect(path?.whole == Array("/a\0b/c\0d".utf8))
    }
}
