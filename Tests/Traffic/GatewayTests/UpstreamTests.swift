import ApusHTTP
import ApusPrimitives
import ApusTraffic
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

struct UpstreamTests {
    @Test(.tags(.system)) func `a POST to an HTTP2 service is retried only if the service has not processed it`()
        async throws
    {
        try await ProxyBench.run("streams") { bench in
            let plain = try await bench.harness.get(
                "/streams?a=b", headers: "X-Mine:  1 \r\nConnection: keep-alive\r\n")
            for part in [#"":authority": "shop.example""#, #"":path": "/streams?a=b""#, #""x-mine": "1""#] {
                #expect(plain.header("x-head")?.contains(part) == true, "\(plain)")
            }
            for (action, status) in [("refuse", 200), ("goaway", 200), ("reset", 502), ("short", 502), ("echo", 200)] {
                let response = try await bench.harness.ask(
                    "POST /streams/\(action) HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc")
                #expect(
                    response.status == status && (status != 200 || response.bodyText == "abc"), "\(action): \(response)"
                )
            }
        }
    }

    @Test(.tags(.system)) func `REFUSED_STREAM counts as an attempt`() async throws {
        try await ProxyBench.run("streams") { bench in
            var route = ProxyBench.route(to: "streams")
            route.maxAttempts = 1
            try await bench.harness.gateway.update(routes: [route])
            // The service rejects the stream for each of these paths only the first time.
            for path in ["/streams/refuse", "/streams/goaway"] {
                #expect(try await bench.harness.get(path).status == 503)
                #expect(try await bench.harness.get(path).status == 200)
            }
        }
    }

    @Test(.tags(.system)) func `the certificate of a service is verified`() async throws {
        try await ProxyBench.run("web_tls") { bench throws in
            func status(_ change: (inout UpstreamTLS) -> Void) async throws -> Int {
                var route = ProxyBench.route(to: "web_tls", files: bench.files)
                var tls = try #require(route.tls)
                change(&tls)
                route.tls = tls
                try await bench.harness.gateway.update(routes: [route])
                return try await bench.harness.get("/web_tls").status
            }
            #expect(try await status { _ in } == 200)
            #expect(try await status { $0.serverName = "other.test" } == 503)
            #expect(try await status { $0.serverName = nil } == 503)
            #expect(try await status { $0.trustRootsFile = bench.files.file("node-authority") } == 503)
            #expect(try await status { $0.subjectAltNames = ["other.test"] } == 503)
            #expect(try await status { ($0.serverName, $0.subjectAltNames) = (nil, ["localhost"]) } == 200)
            await #expect(throws: GatewayError.self) { try await status { $0.keyFile = bench.files.file("missing") } }
            #expect(try await bench.harness.get("/web_tls").status == 200)
        }
    }

    @Test func `requests wait for a connection, and those beyond the limits get 503`() async throws {
        let server = try await ScriptedServer.start { _ in .ok("") }
        try await Harness.run(servers: [server]) { harness throws in
            var plan = UpstreamCluster(name: "api", source: .registry(service: "api", labels: [:]))
            (plan.limits.maxConnections, plan.limits.maxPendingRequests, plan.limits.maxRequestsPerConnection) = (
                1, 3, 2
            )
            #expect(try await statuses(of: 6, to: plan, in: harness) == [503, 503, 200, 200, 200, 200])
            #expect(server.requests.map(\.connection) == [0, 0, 1, 1])
            plan.limits.maxRequests = 2
            #expect(try await statuses(of: 3, to: plan, in: harness) == [503, 200, 200])
        }
    }

    @Test func `retries follow the plan of the route`() async throws {
        let isSilent = Locked(false)
        let server = try await ScriptedServer.start { _ in isSilent.withLock { $0 } ? .silence : .status(409) }
        try await Harness.run(servers: [server]) { harness in
            var plan = UpstreamCluster(name: "api", source: .registry(service: "api", labels: [:]))
            var retries = RetryPlan.explicit(statuses: [409])
            retries.backoff = .milliseconds(1)
            #expect(try await statuses(of: 1, to: plan, retries, in: harness) == [409])
            #expect(server.requests.count == 3)
            plan.limits.maxRetries = 0
            #expect(try await statuses(of: 1, to: plan, retries, in: harness) == [409])
            #expect(server.requests.count == 4)
            isSilent.withLock { $0 = true }
            (plan.limits.maxRetries, retries.perTryTimeout) = (nil, .milliseconds(10))
            #expect(try await statuses(of: 1, to: plan, retries, in: harness) == [504])
            try await eventually { server.requests.count == 7 }
        }
    }

    private final class Collector: ExchangeObserver, Sendable {
        let statuses = Locked<[Int]>([])

        func finished(status: Int, isComplete: Bool) { statuses.withLock { $0.append(status) } }
    }

    /// Starts requests in one iteration of the event loop.
    /// - Returns: their statuses, in the order in which they ended.
    private func statuses(
        of count: Int, to plan: UpstreamCluster, _ retries: RetryPlan = RetryPlan(), in harness: Harness
    ) async throws -> [Int] {
        let collector = Collector()
        await harness.gateway.serving.withLock { $0[0] }.perform { worker in
            let forwarding = Forwarding(label: "test", to: plan, worker: worker)
            forwarding.retries = retries
            let peer = Peer(GatewayListener(name: "test", port: 0))
            let request = Request(from: peer, to: DetachedRequest(), isHTTP2: false, worker: worker, at: .now())
            try? request.head.parse(
                ByteBuffer(string: "GET /api HTTP/1.1\r\nHost: a\r\n\r\n"), within: worker.settings.headLimits)
            for _ in 0..<count {
                worker.send(
                    copyOf: request, heads: (request.head, nil), edits: HeadEdits(), body: ByteBuffer(), by: forwarding,
                    observer: collector)
            }
        }
        try await harness.expectQuiet()
        return collector.statuses.withLock { $0 }
    }
}
