import ApusHTTP
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

struct HTTP2RuleTests {
    private func run(
        changing: (inout GatewaySettings) -> Void = { _ in }, _ body: (Harness, ScriptedServer) async throws -> Void
    ) async throws {
        let server = try await ScriptedServer.start { request in
            switch request.path {
            case "/api/never": return .silence
            case "/api/broken":
                return .raw("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n", then: .close)
            case "/api/flood":
                var reply = Reply.raw("HTTP/1.1 200 OK\r\ncontent-length: \(16 << 20)\r\n\r\n")
                reply.flood = (ByteBuffer(repeating: 1, count: 64 << 10), 256)
                return reply
            default: return .ok("", headers: "Connection: keep-alive\r\nKeep-Alive: timeout=5\r\nX-Padded:  a \r\n")
            }
        }
        func configure(_ settings: inout GatewaySettings) {
            ProxyBench.bePatient(&settings)
            changing(&settings)
        }
        try await Harness.run(routes: [ProxyBench.route(to: "api")], servers: [server], changing: configure) {
            harness in
            try await body(harness, server)
            try await harness.expectQuiet()
        }
    }

    @Test(.tags(.system)) func `nothing is smuggled from HTTP2 down to HTTP1`() async throws {
        try await run { harness, server in
            try await harness.h2("smuggling")
            #expect(server.requests.map(\.path) == ["/api/body"])
            #expect(server.requests.first?.bodyText.hasPrefix("GET /internal") == true)
        }
    }

    @Test(.tags(.system)) func `exceeding a limit gets a status, a reset or GOAWAY`() async throws {
        try await run {
            $0.maxConcurrentStreams = 2
            $0.maxBodyBytes = 100
            $0.http2Limits.resets = .init(burst: 10, perSecond: 1)
        } _: { harness, _ in
            try await harness.h2("limits")
        }
    }

    @Test(.tags(.system)) func `a stream that does not send or does not read is ended`() async throws {
        try await run {
            $0.bodyTimeout = .milliseconds(50)
            $0.stallTimeout = .milliseconds(100)
        } _: { harness, _ in
            try await harness.h2("timeouts")
        }
    }

    @Test(.tags(.system)) func `a stream that is not read costs bounded memory and holds up no other`() async throws {
        try await run { harness, _ in
            try await harness.h2("slow_reader")
            #expect((1..<(1 << 20)).contains(await harness.gateway.snapshot().peakBuffered))
        }
    }

    @Test func `a stream completes after the GOAWAY of a drain`() async throws {
        try await run { harness, server in
            let connection = try await harness.connect()
            func frames(_ type: UInt8) -> [[UInt8]] {
                RawFrames.parse(connection.received).filter { $0.type == type }.map(\.payload)
            }
            let fields = [(":method", "POST"), (":scheme", "http"), (":authority", "a"), (":path", "/api")]
            try await connection.send(RawFrames.preface + RawFrames.settings + RawFrames.settingsAck)
            try await connection.send(RawFrames.frame(1, flags: 4, stream: 1, fields.flatMap(RawFrames.field)))
            try await eventually { server.accepted == 1 }
            try await harness.update { $0.listeners = [GatewayListener(name: "new", port: 0)] }
            let (headers, ping, goAway): (UInt8, UInt8, UInt8) = (1, 6, 7)
            try await eventually { !frames(ping).isEmpty }
            try await connection.send(RawFrames.frame(ping, flags: 1, frames(ping)[0]))
            try await eventually { frames(goAway).count == 2 }
            try await connection.send(RawFrames.frame(0, flags: 1, stream: 1, Array("late".utf8)))
            try await eventually { connection.isClosed }
            #expect(frames(headers).count == 1 && server.requests.map(\.bodyText) == ["late"])
            await connection.close()
        }
    }

    @Test func `an idle connection gets GOAWAY`() async throws {
        try await run {
            $0.idleTimeout = .milliseconds(20)
        } _: { harness, _ in
            let connection = try await harness.connect()
            let request = RawFrames.headers("/nothing", stream: 1, endStream: true)
            try await connection.send(RawFrames.preface + RawFrames.settings + RawFrames.settingsAck + request)
            try await eventually { RawFrames.parse(connection.received).contains { $0.type == 7 } }
            await connection.close()
        }
    }
}
