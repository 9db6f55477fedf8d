import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct TelemetryTests {
        /// etcd's own names, which its dashboards and rules use.
        private static let keptNames = ["etcd_debugging_mvcc_", "etcd_server_health_"]

        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `an order is one trace from its request to its mail, and Prometheus scrapes every program`() async throws {
            try await OTLPCollector.with { collector in
                let environment = [
                    "OTEL_EXPORTER_OTLP_ENDPOINT": collector.httpURL, "OTEL_TRACES_SAMPLER_ARG": "1",
                    "OTEL_METRICS_EXPORTER": "none",
                ]
                let (directory, ports) = (try TemporaryDirectory(), try await freePorts(3))
                let url = ports.map { "http://127.0.0.1:\($0)" }
                let server = try BackgroundProgram(
                    environment.map { "\($0)=\($1)" } + [
                        BuiltProgram.url("apus").path, "server", "--data-dir", directory.file("plane"),
                        "--listen-client-urls", url[0],
                        "--advertise-client-urls", url[0], "--listen-peer-urls", url[1],
                    ])
                try await server.wait(for: "ready to serve")
                let shop = try await LiveShop(arguments: ["--endpoints", url[0]], environment: environment)
                try await shop.start()
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
                let ada = try await Customer("ada", client: .shared, url: shop.url)
                #expect(try await ada.add("nest-box", quantity: 1).status == 200)
                _ = try await Customer.retrying { try await ada.order(card: TestCard.approves.rawValue, key: "1") }
                #expect(try await ada.logOut().status == 204)
                try await checkTraces(in: collector)
                #expect(!collector.text.contains(TestCard.approves.rawValue))
                try await scrape([ports[0], shop.port, shop.instances[0].port], from: ports[2], in: directory)
                #expect(try await shop.stop() == 0, "\(shop.log)")
                try await server.end()
            }
        }

        private func checkTraces(in collector: OTLPCollector) async throws {
            var trace: [OTLPCollector.Record] = []
            try await eventually {
                let spans = collector.received("traces")
                guard let mail = spans.first(where: { $0.service == "mail" && $0.kind == 5 }) else { return false }
                trace = spans.filter { $0.trace == mail.trace }
                let ids = Set(trace.map(\.span))
                let ofAuth = Set(spans.filter { $0.service == "auth" }.map(\.span))
                return trace.allSatisfy { $0.parent == "" || ids.contains($0.parent) }
                    && spans.contains { $0.service == "apus" && ofAuth.contains($0.parent) }
            }
            #expect(trace.filter { $0.parent == "" }.map(\.service) == ["shop"])
            #expect(Set(trace.map(\.service)).isSuperset(of: ["order", "cart", "inventory", "payment", "mail"]))
            #expect(trace.contains { $0.service == "payment" && $0.attributes["db.system.name"] == "sqlite" })
            #expect(trace.contains { $0.attributes["saga.id"] != nil })
        }

        private func scrape(_ ports: [Int], from own: Int, in directory: TemporaryDirectory) async throws {
            func get(_ url: String) async throws -> String {
                try await ForeignProgram([
                    "curl", "-sg", "--noproxy", "*", "--oauth2-bearer", LiveShop.metricsToken, url,
                ]).outcome().output
            }
            for port in ports.prefix(2) {
                let text = try await get("http://127.0.0.1:\(port)/metrics")
                let findings = try await ForeignProgram(["promtool", "check", "metrics"]).outcome(input: text).output
                #expect(text.contains("process_open_fds"))
                #expect(findings.split(separator: "\n").filter { !Self.keptNames.contains(where: $0.hasPrefix) } == [])
            }
            let targets = ports.map { "127.0.0.1:\($0)" }
            let job = "job_name: apus, scrape_interval: 1s, authorization: {credentials: \(LiveShop.metricsToken)}"
            try "scrape_configs: [{\(job), static_configs: [{targets: \(targets)}]}]"
                .write(toFile: directory.file("prometheus.yml"), atomically: true, encoding: .utf8)
            let prometheus = try BackgroundProgram([
                "prometheus", "--config.file", directory.file("prometheus.yml"), "--storage.tsdb.path",
                directory.file("series"),
                "--web.listen-address", "127.0.0.1:\(own)", "--enable-feature", "exemplar-storage",
            ])
            let api = "http://127.0.0.1:\(own)/api/v1"
            try await eventually {
                try await get("\(api)/query?query=count(count(max_over_time(up[1h])==1)by(instance))").contains(
                    "\"\(ports.count)\"]")
            }
            #expect(
                try await get("\(api)/query_exemplars?query=http_server_request_duration_seconds_bucket").contains(
                    "trace_id"))
            try await prometheus.end(SIGKILL)
        }
    }
}
