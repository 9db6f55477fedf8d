import ApusTraffic
import Foundation
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

@Suite struct RouteChoiceTests {
    @Test func `a route with methods precedes one without`() async throws {
        try await serve("routes: [{respond: {status: 200}}, {methods: [POST], respond: {status: 403}}]") {
            gateway async throws in
            #expect(try await gateway.ask("/").status == 200)
            #expect(try await gateway.ask("/", method: "POST").status == 403)
        }
    }

    @Test func `routes made in Swift keep their order whatever their methods`() {
        let policy = GatewayPolicy([
            GatewayRoute(.prefix("/a"), to: "first"), GatewayRoute(.prefix("/a"), to: "second", methods: ["POST"]),
            GatewayRoute(.prefix("/a/b"), to: "longer"), GatewayRoute(.exact("/a"), to: "exact"),
        ])
        #expect(policy.sharedTable.rules.map(\.route) == [3, 2, 0, 1])
    }

    @Test(arguments: [
        ("x-forwarded-proto: https", false), ("X-Forwarded-Proto: http", true), ("client-cert: abc", false),
        ("x-forwarded-for: 192.0.2.1", false), ("x-forwarded-for: 127.0.0.1", true), ("x-forwarded-host: cart", true),
    ])
    func `only a trusted client's forwarding headers choose a route`(header: String, isTrue: Bool) async throws {
        let routes = "routes: [{headers: {\(header)}, respond: {status: 200}}]"
        try await serve(routes) { gateway async throws in
            #expect(try await gateway.ask("cart").status == (isTrue ? 200 : 404))
            #expect(try await gateway.ask("cart", header).status == (isTrue ? 200 : 404))
        }
        try await serve("trustForwarded: true", routes) { gateway async throws in
            #expect(try await gateway.ask("cart", header).status == 200)
        }
    }

    @Test(arguments: [
        "split: [{to: old, weight: 1}, {to: new, weight: 1}]", "to: old, canary: {to: new, steps: [50, 100]}",
    ])
    func `destinations do not share cached responses`(action: String) async throws {
        let headers = [("cache-control", "max-age=3600")]
        let backends = try await [Backend("old", headers: headers), Backend("new", headers: headers)]
        try await serve("routes: [{cache: true, \(action)}]", backends: backends) { gateway async throws in
            #expect(try await gateway.tally(50, "/").keys.sorted() == ["new", "old"])
            #expect(backends[0].requests.count == 1)
        }
    }

    @Test(arguments: [
        ("port: 80", "gateways: [mesh]", "default", 200), ("port: 80", "gateways: [inner]", "default", 404),
        ("gateways: [mesh]", "gateways: [inner]", "default", 404), ("port: 80", "port: 81", "default", 404),
        ("port: 80", "port: 80", ".", 404),
    ])
    func `a delegate keeps its gateways, port and exportTo`(root: String, child: String, export: String, status: Int)
        async throws
    {
        try await serve(
            istio("Gateway", "inner", "servers: [{port: {number: 80, protocol: HTTP}, hosts: ['*']}]"),
            istio(
                "VirtualService", "root",
                "hosts: [cart]\ngateways: [mesh, inner]\nhttp: [{match: [{\(root)}], delegate: {name: it, namespace: team}}]"
            ),
            istio(
                "VirtualService", "team/it",
                """
                exportTo: ['\(export)']
                http: [{match: [{\(child.replacing("inner", with: "default/inner"))}], directResponse: {status: 200}}]
                """)
        ) { gateway async throws in
            #expect(try await gateway.ask("cart").status == status)
        }
    }

    @Test func `a match on the path pseudo-header does not see the query`() async throws {
        let spec = "hosts: [cart]\nhttp: [{match: [{headers: {':path': {exact: /a}}}], directResponse: {status: 200}}]"
        try await serve(istio("VirtualService", "it", spec)) { gateway async throws in
            #expect(try await gateway.ask("cart/a?b").status == 200)
        }
    }

    @Test(.tags(.system)) func `a GRPCRoute routes grpcio's calls by method and metadata`() async throws {
        let rules = """
            rules:
            - matches: [{method: {service: calls, method: Chat}}, {method: {method: Unary}}]
              backendRefs: [{name: calls, port: 80}]
            - matches: [{method: {service: calls}, headers: [{name: tier, value: gold}]}]
              filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: my-rule, value: gold}]}}]
              backendRefs: [{name: calls, port: 80}]
            """
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        try files.save(TestCertificates.server, as: "server")
        try files.save(TestCertificates.serverKey, as: "server.key")
        try await python("proxy_services.py", files.path, "calls").serving { ports in
            try await serve("services: {calls: ['127.0.0.1:\(ports[0])']}", object("GRPCRoute", "it", rules)) {
                gateway async throws in
                let port = try await gateway.boundAddress(of: "default").port ?? 0
                try await python("grpc_route.py", "\(port)").run()
            }
        }
    }

    private func python(_ script: String, _ arguments: String...) -> ForeignProgram {
        ForeignProgram(
            ["python3", "-B", ForeignProgram.tests.appending(path: "Traffic/Peers/Gateway/\(script)").path] + arguments)
    }
}
