import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.heavy), .serialized) struct ConnectionTests {
    private static let liveness = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"

    /// The ways to be idle: silent, within a request head, after a request, and in HTTP/2 after the handshake.
    private static let idleTexts = [
        "", "GET /livez HTTP/1.1\r\nHo", liveness,
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u{4}\0\0\0\0\0\0\0\0\u{4}\u{1}\0\0\0\0",
    ]

    /// Expects that `count` idle connections displace the oldest of their kind, and leave room for a request to `path`.
    private static func expectEviction(count: Int, beyond limit: Int, port: Int, path: String) async throws {
        try await Crowd.run(count, port: port, sending: { idleTexts[$0 % idleTexts.count] }) { crowd in
            let request = "GET \(path) HTTP/1.1\r\nHost: localhost\r\n\r\n"
            #expect(try await RawConnection.exchange(request, port: port, within: .seconds(30)).status == 200)
            try await eventually { crowd.closed >= count - limit }
            #expect(crowd.connections.last?.isClosed == false)
            #expect(crowd.connections.prefix(2).allSatisfy { $0.isClosed })
        }
    }

    @Test func `1,200 connections under a limit of 1,024 files do not end the process`() async throws {
        try await CrowdedProcess.run(maxFiles: 1_024, variables: Crowd.longTimeouts) { process in
            try await Self.expectEviction(count: 1_200, beyond: 512, port: process.port, path: "/livez")
        }
    }

    @Test func `idle connections beyond the limit close the oldest, and new requests are served`() async throws {
        let limit = Search.count(300, of: 10_000)
        var variables = Crowd.longTimeouts
        if !Search.isWhole { variables["APUS_MAX_CONNECTIONS"] = "\(limit)" }
        try await CrowdedProcess.run(variables: variables) { process in
            try await Self.expectEviction(count: limit + 100, beyond: limit, port: process.port, path: "/livez")
        }
    }

    @Test func `one user's waiting requests do not take all connections`() async throws {
        try await CrowdedProcess.run(maxFiles: 512, variables: Crowd.longTimeouts) { process in
            let request = try await process.client("greedy").text(of: "POST /connections/wait")
            try await Crowd.run(600, port: process.port, sending: { _ in request }) { crowd in
                #expect(try await process.anonymous.send("GET /livez").status == 200)
                try await eventually { crowd.pending <= 256 }
                #expect(crowd.connections.first?.isClosed == false)
            }
        }
    }

    @Test(.tags(.prove), arguments: ["shop", "gateway", "server", "broker"])
    func `the other programs outlast more idle connections than they have files`(name: String) async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let ports = try await freePorts(2)
        let (address, data) = ("127.0.0.1:\(ports[0])", directory.file("data"))
        let apus = try BuiltProgram.url("apus").path
        let routes = "listen: \(ports[0])\nroutes: [{path: /livez, respond: {status: 200}}]\n"
        try Data(routes.utf8).write(to: URL(filePath: directory.file("gateway.yaml")))
        let commands = [
            "shop": [try BuiltProgram.url("shop").path, "--port", "\(ports[0])", "--data", data],
            "gateway": [apus, "gateway", directory.file("gateway.yaml")],
            "server": [
                apus, "server", "--data-dir", data, "--listen-client-urls", "http://\(address)",
                "--advertise-client-urls", "http://\(address)", "--listen-peer-urls", "http://127.0.0.1:\(ports[1])",
            ],
            // Without a certificate, the timeout of the handshake would close the connections too.
            "broker": [
                apus, "broker", "--data-dir", data, "--listen", address, "--cert", directory.file("broker.pem"),
            ],
        ]
        let limited = ["sh", "-c", #"ulimit -n 1024 && exec "$@""#, "sh"]
        let program = try BackgroundProgram(limited + #require(commands[name]))
        defer { kill(program.id, SIGKILL) }
        try await eventually(within: .seconds(120)) {
            if name == "broker" { return await (try? RawConnection.connect(port: ports[0]))?.close() != nil }
            return await (try? RawConnection.exchange(Self.liveness, port: ports[0]))?.status == 200
        }
        if name == "broker" {
            try await Crowd.run(1_200, port: ports[0], sending: { _ in "" }) { crowd in
                // The broker would close them after a minute anyway.
                try await eventually(within: .seconds(30)) { crowd.closed >= 1_200 - 512 }
                #expect(crowd.connections.last?.isClosed == false)
            }
        } else {
            try await Self.expectEviction(count: 1_200, beyond: 512, port: ports[0], path: "/livez")
        }
        #expect(program.isRunning, "\(program.output.suffix(2_000))")
    }
}
