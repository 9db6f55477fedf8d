import ApusHTTP
import Foundation
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

struct ListenerTests {
    private let request = "GET /api HTTP/1.1\r\nHost: a\r\n\r\n"

    private func binary(_ command: UInt8, _ family: UInt8, _ rest: [UInt8]) -> [UInt8] {
        Array("\r\n\r\n\0\r\nQUIT\n".utf8) + [command, family, UInt8(rest.count >> 8), UInt8(rest.count & 255)] + rest
    }

    @Test func `PROXY protocol headers are read however they arrive, and invalid ones are rejected`() {
        let addresses: [UInt8] = [192, 0, 2, 1, 127, 0, 0, 1, 0, 1, 0, 2]
        let valid: [([UInt8], String?)] = [
            (Array("PROXY TCP4 192.0.2.1 127.0.0.1 1 2\r\n".utf8), "192.0.2.1"),
            (Array("PROXY TCP6 2001:DB8::1 ::1 1 2\r\n".utf8), "2001:db8::1"),
            (Array("PROXY TCP6 ::ffff:192.0.2.1 ::1 1 2\r\n".utf8), "192.0.2.1"),
            (Array("PROXY UNKNOWN\r\n".utf8), nil),
            (binary(0x21, 0x11, addresses + [4, 0, 0]), "192.0.2.1"), (binary(0x20, 0x11, addresses), nil),
            (binary(0x21, 0x21, [UInt8](repeating: 0, count: 36)), "::"),
        ]
        for (bytes, source) in valid {
            #expect((bytes + [1]).withUnsafeBytes(ProxyHeader.init) == .complete(length: bytes.count, source: source))
            #expect(bytes.indices.allSatisfy { bytes[..<$0].withUnsafeBytes(ProxyHeader.init) == .incomplete })
        }
        let lines = [
            request, "PROXY \n", "PROXY \r\n", "PROXY TCP4 ::1 ::1 1 2\r\n", "PROXY TCP4 a b 1 2\r\n",
            "PROXY TCP6 ::1 ::1 1 65536\r\n", "PROXY " + String(repeating: "x", count: 101),
        ]
        let blocks = [
            binary(0x22, 0x11, addresses), binary(0x21, 0x21, addresses),
            binary(0x21, 0x11, [UInt8](repeating: 0, count: 5000)),
        ]
        for bytes in lines.map({ Array($0.utf8) }) + blocks {
            #expect(bytes.withUnsafeBytes(ProxyHeader.init) == .invalid)
        }
    }

    @Test func `the connections of one source are limited`() async throws {
        let server = try await ScriptedServer.start { .ok($0.header("x-forwarded-for") ?? "") }
        var listener = GatewayListener(name: "balanced", port: 0)
        listener.expectsProxyProtocol = true
        try await Harness.run(
            servers: [server], changing: { ($0.listeners, $0.maxConnectionsPerSource) = ([listener], 1) }
        ) { harness in
            func from(_ source: Int) -> String { "PROXY TCP4 192.0.2.\(source) 127.0.0.1 1 2\r\n" + request }
            let (first, second) = try await (harness.connect(), harness.connect())
            try await first.send(from(1))
            #expect(try await first.response().bodyText == "192.0.2.1")
            try await second.send(from(1))
            try await second.waitUntilClosed()
            #expect(second.received.isEmpty)
            #expect(try await harness.ask(from(2)).status == 200)
            await first.close()
            await second.close()
            try await harness.expectQuiet()
            #expect(try await harness.ask(from(1)).status == 200)
        }
    }

    @Test func `a request completes although its route and its listener are removed`() async throws {
        let server = try await ScriptedServer.start { .ok($0.bodyText) }
        try await Harness.run(routes: [ProxyBench.route(to: "api")], servers: [server], changing: ProxyBench.bePatient)
        { harness in
            let connection = try await harness.connect()
            try await connection.send("POST /api HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\na")
            try await eventually { server.accepted == 1 }
            try await harness.gateway.update(routes: [])
            try await harness.update { $0.listeners = [GatewayListener(name: "new", port: 0)] }
            try await connection.send("b")
            let response = try await connection.response()
            #expect(response.bodyText == "ab" && response.header("connection") == "close")
            await connection.close()
            let port = try #require(try await harness.gateway.boundAddress(of: "new").port)
            #expect(try await RawConnection.exchange(request, port: port).status == 404)
            try await eventually { server.openConnections == 0 }
        }
    }

    @Test(.tags(.system)) func `an update takes effect as a whole or not at all`() async throws {
        try await ProxyBench.run("web") { bench in
            let (files, url) = (bench.files, "https://localhost:\(bench.securePort)/web")
            let mistakes: [String: (inout GatewaySettings) -> Void] = [
                "cannot listen": { $0.listeners.append(GatewayListener(name: "taken", port: bench.securePort)) },
                "missing": {
                    $0.listeners[1].tls = ServerTLS(chainFile: files.file("missing"), keyFile: files.file("node.key"))
                },
                "accessLog": { $0.accessLog = .file(files.file("no/log")) }, "lowWaterBytes": { $0.lowWaterBytes = 0 },
                "'plain'": { $0.listeners[1].name = "plain" },
            ]
            for (name, mistake) in mistakes {
                let error = await #expect(throws: GatewayError.self) {
                    try await bench.harness.update {
                        $0.via = "changed"
                        mistake(&$0)
                    }
                }
                #expect(error?.description.contains(name) == true)
            }
            #expect(try await bench.curl(url).contains("2 apus"))
            try await bench.harness.update {
                $0.via = "changed"
                $0.listeners[1].tls = ServerTLS(chainFile: files.file("node"), keyFile: files.file("node.key"))
            }
            #expect(try await bench.curl(url, trusting: "node-authority").contains("2 changed"))
        }
    }

    @Test func `the access log has a line of JSON for each request, and follows a rotation`() async throws {
        let (files, server) = (try TemporaryDirectory(), try await ScriptedServer.start { _ in .ok("four") })
        func text() -> String { (try? String(contentsOfFile: files.file("log"), encoding: .utf8)) ?? "" }
        try await Harness.run(servers: [server], changing: { $0.accessLog = .file(files.file("log")) }) { harness in
            _ = try await harness.get("/api/a?token=secret", headers: "User-Agent: \"\\\tü\r\n")
            try await eventually { text().hasSuffix("\n") }
            let line = try #require(try JSONSerialization.jsonObject(with: Data(text().utf8)) as? [String: Any])
            let values = ["client", "path", "user_agent", "instance", "status", "bytes_out"].map { "\(line[$0] ?? "")" }
            #expect(values == ["127.0.0.1", "/api/a", "\"\\\tü", "one", "200", "4"])
            #expect(!text().contains("secret"))
            try FileManager.default.moveItem(atPath: files.file("log"), toPath: files.file("log.1"))
            _ = try await harness.rejection("GARBAGE\r\n\r\n")
        }
        #expect(text().contains(#""status":400"#) && !text().contains("/api"))
    }
}
