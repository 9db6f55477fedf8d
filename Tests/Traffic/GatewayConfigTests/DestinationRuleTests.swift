import ApusGateway
import ApusGatewayConfig
import ApusResilience
import ApusTraffic
import TestSupport
import Testing

@Suite struct DestinationRuleTests {
    private func rule(_ policy: String) -> String {
        istio("DestinationRule", "it", "host: cart\ntrafficPolicy: {\(policy)}")
    }
    private func pair() async throws -> [Backend] { try await [Backend("cart/a"), Backend("cart/b")] }

    @Test(arguments: [
        ("simple: ROUND_ROBIN, localityLbSetting: {enabled: false}", ["cart/a": 10, "cart/b": 10]),
        ("simple: LEAST_REQUEST", ["cart/a": 20]),
        ("localityLbSetting: {distribute: [{from: a/*, to: {a/*: 25, b/*: 75}}]}", ["cart/a": 5, "cart/b": 15]),
    ])
    func `balancers and zones divide the requests`(balancer: String, expected: [String: Int]) async throws {
        try await serve("zone: a", rule("loadBalancer: {\(balancer)}"), backends: pair()) { gateway async throws in
            #expect(try await gateway.tally(20, "cart") == expected)
        }
    }

    @Test func `RANDOM reaches every endpoint`() async throws {
        try await serve(rule("loadBalancer: {simple: RANDOM}"), backends: pair()) { gateway async throws in
            #expect(try await gateway.tally(50, "cart").count == 2)
        }
    }

    @Test func `a cookie is created and keeps its endpoint`() async throws {
        try await serve(rule("loadBalancer: {consistentHash: {httpCookie: {name: s, ttl: 0s}}}"), backends: pair()) {
            gateway async throws in
            let first = try await gateway.ask("cart")
            let cookie = try #require(first.header("set-cookie")).prefix { $0 != ";" }
            #expect(try await gateway.tally(15, "cart", "cookie: x=1; \(cookie)") == [first.bodyText: 15])
        }
    }

    @Test func `an outlier is ejected`() async throws {
        let policy =
            "loadBalancer: {simple: ROUND_ROBIN}, outlierDetection: {consecutive5xxErrors: 2, baseEjectionTime: 1h}"
        try await serve(rule(policy), backends: [Backend("cart/a"), Backend("cart/b") { _ in (500, "bad") }]) {
            gateway async throws in
            #expect(try await gateway.tally(12, "cart") == ["cart/a": 10, "bad": 2])
        }
    }

    @Test func `requests beyond the limit get 503`() async throws {
        let cart = try await Backend("cart") { _ in nil }
        let pool = "connectionPool: {tcp: {tcpKeepalive: {time: 24h, probes: 3}}, http: {http2MaxRequests: 1}}"
        try await serve(rule(pool), backends: [cart]) { gateway async throws in
            async let _ = gateway.ask("cart")
            try await eventually { cart.requests.count == 1 }
            #expect(try await gateway.ask("cart").status == 503)
        }
    }

    @Test(arguments: [
        ("ISTIO_MUTUAL", 200), ("MUTUAL, credentialName: istio, sni: localhost", 200),
        ("MUTUAL, credentialName: istio", 503),
        ("ISTIO_MUTUAL, subjectAltNames: ['spiffe://other']", 503),
    ])
    func `TLS to a service presents and verifies certificates`(mode: String, status: Int) async throws {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        try folder.saveSecret("istio", certificate: TestCertificates.client, key: TestCertificates.clientKey)
        let cart = try await Backend("cart", tls: TestCertificates.forServer(asksClients: true))
        try await serve("secrets: \(folder.path)", rule("tls: {mode: \(mode)}"), backends: [cart]) {
            gateway async throws in
            #expect(try await gateway.ask("cart").status == status)
        }
    }

    @Test func `a ServiceEntry provides endpoints, and no way around other routes`() async throws {
        let outside = try await Backend("outside")
        let entry = istio(
            "ServiceEntry", "it",
            """
            hosts: [pay.example]
            resolution: STATIC
            ports: [{number: 80, name: web, protocol: HTTP}]
            endpoints: [{address: 127.0.0.1, ports: {web: \(outside.port)}}]
            """)
        try await serve(entry, backends: [outside]) { gateway async throws in
            #expect(try await gateway.ask("pay.example").bodyText == "outside")
        }
        try await serve(entry, "routes: [{path: /pay, to: pay.example}]", backends: [outside]) { gateway async throws in
            #expect(try await gateway.ask("/pay").bodyText == "outside")
            #expect(try await gateway.ask("pay.example").status == 404)
        }
    }

    @Test(arguments: [
        ("failover: [{from: us, to: asia}, {from: eu, to: us}]", ["eu/a", "eu/b", "us/a", "asia/a"]),
        ("failover: [{from: eu, to: us}]", ["us/a", "asia/a"]),
        ("failoverPriority: [topology.kubernetes.io/region, topology.kubernetes.io/zone]", ["eu/a", "eu/b", "us/a"]),
    ])
    func `localities take over in order`(setting: String, zones: [String]) async throws {
        var backends: [Backend] = []
        for zone in zones.reversed() {
            backends.append(try await Backend("cart/\(zone)") { ($0["fail"].isEmpty ? 200 : 500, zone) })
        }
        let outliers = "outlierDetection: {consecutive5xxErrors: 1, baseEjectionTime: 1h}"
        try await serve(
            "zone: eu/a", rule("loadBalancer: {localityLbSetting: {\(setting)}}, \(outliers)"), backends: backends
        ) { gateway async throws in
            for zone in zones {
                #expect(try await gateway.tally(4, "cart") == [zone: 4])
                try await gateway.ask("cart", "fail: 1")
            }
            #expect(try await gateway.ask("cart").bodyText == zones[0])
        }
    }

    @Test(arguments: ["warmupDurationSecs: 45s", "warmup: {duration: 45s, minimumPercent: 5}"])
    func `warmup and local failures configure the outlier detection`(warmup: String) throws {
        let local = "outlierDetection: {splitExternalLocalOriginErrors: true, consecutiveLocalOriginFailures: 2}"
        let read = try configuration([rule("loadBalancer: {\(warmup)}, \(local)")])
        let outliers = try #require(read.policy.routes.first?.traffic.destinations.first?.cluster?.outliers)
        #expect(outliers.slowStart == .seconds(45))
        #expect(outliers.consecutiveFailures == 2)
    }

    @Test func `the settings of a port replace the general ones`() async throws {
        let cookie = "httpCookie: {name: s, ttl: 0s, attributes: [{name: SameSite, value: Lax}, {name: Secure}]}"
        let ports = "portLevelSettings: [{port: {number: 81}, loadBalancer: {consistentHash: {\(cookie)}}}]"
        let routes = [80, 81].map {
            "- {match: [{port: \($0)}], route: [{destination: {host: cart, port: {number: \($0)}}}]}\n"
        }
        try await serve(
            rule("loadBalancer: {simple: ROUND_ROBIN}, \(ports)"),
            istio("VirtualService", "it", "hosts: [cart]\nhttp:\n" + routes.joined()), backends: pair()
        ) { gateway async throws in
            #expect(try await gateway.tally(10, "cart", "cookie: s=1") == ["cart/a": 5, "cart/b": 5])
            #expect(try await gateway.tally(10, "cart:81", "cookie: s=1").count == 1)
            #expect(try await gateway.ask("cart:81").header("set-cookie")?.hasSuffix("; SameSite=Lax; Secure") == true)
        }
    }

    @Test func `a ServiceEntry selects the WorkloadEntries of its namespace by label`() async throws {
        let backends = try await pair()
        func workload(_ name: String, app: String, _ backend: Backend) -> String {
            istio("WorkloadEntry", name, "address: 127.0.0.1\nlabels: {app: \(app)}\nports: {web: \(backend.port)}")
        }
        let entry = """
            hosts: [pay.example]
            resolution: STATIC
            ports: [{number: 80, name: web, protocol: HTTP}]
            workloadSelector: {labels: {app: pay}}
            """
        try await serve(
            istio("ServiceEntry", "it", entry), workload("a", app: "pay", backends[0]),
            workload("b", app: "mail", backends[1]), workload("team/c", app: "pay", backends[1]), backends: backends
        ) { gateway async throws in
            #expect(try await gateway.tally(15, "pay.example") == ["cart/a": 15])
        }
    }

    @Test func `with all connections busy, one request waits and the next gets 503`() async throws {
        let cart = try await Backend("cart") { _ in nil }
        let pool = "connectionPool: {tcp: {maxConnections: 1}, http: {http1MaxPendingRequests: 1}}"
        try await serve(rule(pool), backends: [cart]) { gateway async throws in
            try await withThrowingTaskGroup(of: Int.self) { group in
                defer { group.cancelAll() }
                for _ in 0..<3 { group.addTask { try await gateway.ask("cart").status } }
                let first = try await group.next()
                #expect(first == 503)
                try await eventually { cart.requests.count == 1 }
            }
        }
    }

    @Test func `a connection carries no more requests than allowed`() async throws {
        let cart = try await Backend("cart")
        try await serve(rule("connectionPool: {http: {maxRequestsPerConnection: 1}}"), backends: [cart]) {
            gateway async throws in
            #expect(try await gateway.tally(6, "cart") == ["cart": 6])
            // The system may reuse a port.
            #expect(Set(cart.requests.map(\.clientPort)).count > 3)
        }
    }
}
