import ApusCoordination
import ApusHTTP
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

@Suite(.tags(.system)) struct ForeignClientTests {
    @Test func `curl speaks both versions, with and without TLS`() async throws {
        try await ProxyBench.run("web") { bench in
            let (plain, secure) = (bench.urls[0] + "/web", "https://localhost:\(bench.securePort)/web")
            let body = String(repeating: "0123456789", count: 60_000)
            for (option, url, version) in [
                ("--http2", secure, "2"), ("--http1.1", secure, "1.1"), ("--http2-prior-knowledge", plain, "2"),
                ("--http2", plain, "1.1"),
            ] {
                let seen = try await bench.curl(option, url)
                #expect(seen.contains(#""via": ["\#(version) apus"]"#))
                #expect(seen.contains(#""x-forwarded-proto": ["\#(url == plain ? "http" : "https")"]"#))
                let isEchoed = try await bench.curl(option, "--data-binary", "@-", url, input: body) == body
                #expect(isEchoed, "\(option) \(url)")
            }
        }
    }

    @Test func `h2load and wrk lose no request while routes, settings and certificates change`() async throws {
        try await ProxyBench.run("web") { bench in
            let (harness, files) = (bench.harness, bench.files)
            let changes = Task {
                for round in 0... {
                    try Task.checkCancellation()
                    let name = round % 2 == 0 ? "node" : "server"
                    try await harness.gateway.update(routes: ["web", name].map { ProxyBench.route(to: $0) })
                    try await harness.update {
                        $0.upstreamIdleTimeout = .seconds(30 + round % 2)
                        $0.listeners[1].tls = ServerTLS(chainFile: files.file(name), keyFile: files.file("\(name).key"))
                    }
                    // Starting one curl process per round paces the changes.
                    let seen = try await bench.curl(
                        "https://localhost:\(bench.securePort)/web",
                        trusting: name == "node" ? "node-authority" : "authority")
                    #expect(seen.contains("2 apus"))
                }
            }
            defer { changes.cancel() }
            for url in bench.urls {
                let report = try await ForeignProgram(["h2load", "-n400", "-c4", "-m8", url + "/web"]).run()
                #expect(report.contains("400 2xx") && report.contains("protocol: h2"), "\(report)")
            }
            try await eventually {
                let report = try await ForeignProgram([
                    "wrk", "-t1", "-c8", "-d1", "--timeout", "120", bench.urls[0] + "/web",
                ]).run()
                #expect(!report.contains("Socket errors") && !report.contains("Non-2xx"), "\(report)")
                return !report.contains(" 0 requests")
            }
            changes.cancel()
            await #expect(throws: CancellationError.self) { try await changes.value }
        }
    }

    @Test func `grpcio makes all kinds of calls, with metadata, errors and cancellation`() async throws {
        try await ProxyBench.run("calls", "calls_tls") { try await $0.client("grpcio") }
    }

    @Test func `websockets talks, pings, closes and is denied`() async throws {
        try await ProxyBench.run("sockets") { try await $0.client("websockets") }
    }

    @Test func `a page in Chromium uses HTTP2, cookies and WebSocket`() async throws {
        try await ProxyBench.run("web", "sockets") { try await $0.client("chromium") }
    }

    @Test func `streams and tunnels carry both directions at once`() async throws {
        try await ProxyBench.run("web", "echo") { bench in
            try await bench.client("tunnel")
            try await bench.harness.h2("duplex")
        }
    }

    @Test func `a service learns the address and the certificate of a client, also in a resumed session`() async throws
    {
        try await ProxyBench.run("web") { bench in
            try await bench.harness.update {
                $0.listeners[1].expectsProxyProtocol = true
                $0.listeners[1].tls?.clientCertificates = .required(authoritiesFile: bench.files.file("authority"))
            }
            try await bench.client("identities")
        }
    }

    @Test func `a service with OpenTelemetry records a request unless its client says otherwise`() async throws {
        let service = ForeignProgram.python(
            "traced_service.py", [], packages: "opentelemetry", in: "Traffic/Peers/Gateway")
        try await service.serving { ports in
            try await Harness.run { harness throws in
                harness.set([ServiceInstance(service: "api", id: "api", host: "127.0.0.1", port: ports[0])])
                let unsampled = "traceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00\r\n"
                #expect(try await harness.get("/api").bodyText == "recorded")
                #expect(try await harness.get("/api", headers: unsampled).bodyText == "dropped")
            }
        }
    }
}
