import TestSupport
import Testing

@testable import ApusGateway

struct TunnelTests {
    private let offer = "GET /api HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
    private let hidden = "GET /internal HTTP/1.1\r\nHost: a\r\n\r\n"

    @Test(arguments: [(Reply.status(426), 426), (.status(101, headers: "upgrade: h2c\r\n"), 502)])
    func `a declined upgrade opens no way around the routes`(reply: Reply, status: Int) async throws {
        let server = try await ScriptedServer.start { _ in reply }
        try await Harness.run(servers: [server]) { harness in
            let connection = try await harness.connect()
            try await connection.send(offer + hidden)
            #expect(try await connection.response().status == status)
            #expect(try await connection.response().status == 404)
            #expect(server.requests.map(\.path) == ["/api"])
            await connection.close()
        }
    }

    @Test(arguments: [
        ("GET", "irc", ""), ("POST", "SPDY/3.1", "Content-Length: 0\r\n\r\n"),
        ("POST", "tcp", "Content-Length: 2\r\n\r\n{}"),
        ("POST", "tcp", "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"),
    ])
    func `other protocols are upgraded to, but none that carries HTTP`(method: String, name: String, rest: String)
        async throws
    {
        let server = try await ScriptedServer.start {
            $0.number == 0 ? .raw("HTTP/1.1 101 OK\r\nupgrade: \(name)\r\n\r\n") : .raw("echo \($0.line)")
        }
        try await Harness.run(servers: [server]) { harness in
            let connection = try await harness.connect()
            try await connection.send(
                "\(method) /api HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c, TLS/1.2, \(name)\r\n"
                    + (rest.isEmpty ? "\r\n" : rest))
            try await eventually {
                connection.receivedText.hasSuffix("connection: upgrade\r\nupgrade: \(name)\r\n\r\n")
            }
            try await connection.send("ping\r\n\r\n")
            try await eventually { connection.receivedText.hasSuffix("\r\n\r\necho ping") }
            #expect(server.requests[0].all("upgrade") == [name])
            await connection.close()
        }
    }

    @Test func `the gateway is no open proxy`() async throws {
        let server = try await ScriptedServer.start { _ in .ok("") }
        let routes = [GatewayRoute(.prefix("/"), to: "api"), .tunnel("db.test:1", to: "api")]
        try await Harness.run(routes: routes, servers: [server]) { harness in
            for target in ["127.0.0.1:\(server.port)", "db.test:2"] {
                let (response, closed) = try await harness.rejection(
                    "CONNECT \(target) HTTP/1.1\r\nHost: db.test:1\r\n\r\n" + offer)
                #expect(response.status == 405 && closed)
            }
            #expect(server.accepted == 0)
        }
    }

    @Test func `a silent WebSocket is closed on both sides`() async throws {
        let server = try await ScriptedServer.start { _ in .status(101, headers: "upgrade: WebSocket\r\n") }
        try await Harness.run(servers: [server], changing: { $0.streamIdleTimeout = .milliseconds(50) }) { harness in
            let connection = try await harness.connect()
            try await connection.send(offer)
            try await eventually { connection.isClosed && server.accepted == 1 && server.openConnections == 0 }
            try await harness.expectQuiet()
        }
    }
}
