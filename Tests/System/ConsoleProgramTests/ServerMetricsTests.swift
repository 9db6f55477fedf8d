import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ServerMetricsTests {
    private let bench: ServerBench

    init() throws { bench = try ServerBench() }

    @Test(.tags(.prove))
    func `real servers emit the series that the built-in rules read, by OTLP and on their admin ports`()
        async throws
    {
        let ports: [Int] = try await freePorts(10)
        let (console, dns, broker, center) = (ports[0], ports[1], ports[2], ports[3])
        try bench.write("zone", ServerBench.zone)
        try bench.write("gateway.yaml", ServerBench.policy)
        try bench.write(
            "sites.yaml",
            """
            key: site.key
            sites:
            - {name: lisbon, url: 'http://127.0.0.1:\(ports[9])', link: '127.0.0.1:\(ports[4])'}
            - {name: oslo, url: 'http://127.0.0.2:\(ports[9])', link: '127.0.0.1:\(ports[5])'}
            """)
        for command in ["apus site key site.key", "apus edge keys", "apus edge enroll node depot"] {
            try await bench.run(command)
        }
        let export: String =
            "OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:\(console) OTEL_METRIC_EXPORT_INTERVAL=500"
            + " OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20\(TestSecret.value)"
        let bearer: String = "Authorization: Bearer \(TestSecret.value)\r\n"
        let token: String = "token-of-the-scraper"
        let site: String = "--sites sites.yaml --site lisbon"
        var programs: [BackgroundProgram] = [
            try await bench.start(
                "APUS_CONSOLE_TOKEN=\(TestSecret.value) apus console --port \(console)", ready: "console http")
        ]
        func start(_ command: String, ready: String = "admin http") async throws {
            programs.append(try await bench.start("\(export) APUS_METRICS_TOKEN=\(token) \(command)", ready: ready))
        }
        // The broker comes first, because its gauges are sampled every five seconds.
        try await start("apus broker --data-dir log --listen 127.0.0.1:\(broker) --admin \(ports[6])")
        for words in ["declare orders", "declare orders mail", "publish orders hello"] {
            try await bench.run("apus topic \(words) --broker 127.0.0.1:\(broker)")
        }
        try await start("apus dns --zone zone --name shop.test \(site) --listen 127.0.0.2:\(dns) --admin \(ports[7])")
        try await start("apus edge center --listen 127.0.0.1:\(center) --sync-interval 100ms --admin \(ports[8])")
        try await start("apus edge --credential depot.key --listen 127.0.0.1:0 --centers 127.0.0.1:\(center) --admin 0")
        try await start("apus gateway", ready: "http://127.0.0.1:")
        try await start("shop run \(site) --port \(ports[9]) --data shop", ready: "Ctrl-C")
        for question in [["ns.example.test"], ["no.example.test", "MX", "+tcp"], ["other.test", "TYPE999"]] {
            try await ForeignProgram(["dig", "-r", "@127.0.0.2", "-p", "\(dns)", "+time=60"] + question).run()
        }

        let rules: String = try await bench.run("apus rules show")
        let own: Substring = rules[try #require(rules.firstRange(of: "apus-configuration")).lowerBound...]
        // These series need a mesh, certificates or a receiver, which the servers of this test lack.
        let absent: [String] = [
            "apus_mesh_policy_refused", "apus_gateway_acme_failures",
            "apus_gateway_certificate_expiry_timestamp_seconds",
            "apus_gateway_tls_faults", #"apus_alert_notices_total{outcome="failed"}"#,
        ]
        let selectors: Set<String> = Set(own.matches(of: /apus_\w+(?:\{[^}]*\})?/).map { String($0.0) })
            .subtracting(absent)
        #expect(selectors.count > 20)
        var missing: [String] =
            selectors.sorted() + [
                "apus_dns_requests_total{proto='udp', type='A'} == 1",
                "apus_dns_requests_total{proto='tcp', type='MX'} == 1",
                "apus_dns_requests_total{type='other'} == 1", "apus_dns_responses_total{rcode='NXDOMAIN'} == 1",
                "apus_dns_responses_total{rcode='REFUSED'} == 1", "apus_messages_published_total{topic='orders'} == 1",
                "apus_messages_lag{topic='orders', group='mail'} == 1 and apus_messages_consumers == 0",
                "apus_site_reachable{job='dns', site='lisbon'} == 1", "apus_site_has_majority{site='lisbon'} == 0",
                "apus_site_replication_lag_seconds{site='lisbon', peer='oslo'} > 0", "apus_edge_fleet_nodes == 1",
                "apus_edge_uplink_connected{instance='depot'} == 1",
            ]
        try? await eventually {
            while let query = missing.first, try await bench.finds(query, port: console, headers: bearer) {
                missing.removeFirst()
            }
            return missing.isEmpty
        }
        #expect(missing.first == nil)

        for (port, name) in zip(ports[6...8], ["messages_lag", "dns_requests_total", "edge_fleet_nodes"]) {
            #expect(try await bench.request("GET /metrics", port: port).status == 401)
            let text: String = try await bench.request(
                "GET /metrics", port: port, headers: "Authorization: Bearer \(token)\r\n"
            ).bodyText
            #expect(text.contains("# TYPE apus_\(name) "))
            #expect(try await bench.request("GET /readyz", port: port).status == 200)
        }
        for program in programs { try await program.end(SIGKILL) }
    }
}
