import TestSupport
import Testing

@testable import ApusGateway

/// Each transfer takes four times as long as its timeouts. A busy machine can stall it, so it is retried.
struct SteadyTransferTests {
    private static let limit: Duration = .milliseconds(300)
    private static let steps: Int = 24
    private static let location: [(String, String)] = [(":scheme", "http"), (":authority", "a"), (":path", "/api")]

    private func run(_ reply: Reply, _ attempt: (RawConnection, ScriptedServer) async throws -> Bool) async throws {
        let server = try await ScriptedServer.start { _ in reply }
        var route = GatewayRoute(.prefix("/api"), to: "api", timeout: Self.limit)
        route.limits.bodyTimeout = Self.limit
        route.limits.stallTimeout = Self.limit
        route.limits.maxBodyBytes = .max
        try await Harness.run(routes: [route], servers: [server], changing: { $0.maxBodyBytes = 1 }) { harness in
            try await eventually(within: .seconds(30)) {
                let connection = try await harness.connect()
                let result = try? await attempt(connection, server)
                await connection.close()
                return result == true
            }
        }
    }

    private func trickle(_ bytes: [UInt8], on connection: RawConnection) async throws {
        for _ in 0..<Self.steps {
            let next = ContinuousClock.now + Self.limit / 6
            try await eventually { ContinuousClock.now >= next }
            try await connection.send(bytes)
        }
    }

    private func open(_ method: String, flags: UInt8, settings: [UInt8] = [], streams: [UInt32] = [1]) -> [UInt8] {
        let fields = ([(":method", method)] + Self.location).flatMap(RawFrames.field)
        let frames =
            [RawFrames.frame(4, settings), RawFrames.settingsAck]
            + streams.map { RawFrames.frame(1, flags: flags, stream: $0, fields) }
        return RawFrames.preface + frames.joined()
    }

    @Test func `a steady upload outlasts every timeout`() async throws {
        try await run(.ok("")) { connection, server in
            try await connection.send("PUT /api HTTP/1.1\r\nHost: a\r\nContent-Length: \(Self.steps * 4000)\r\n\r\n")
            try await trickle([UInt8](repeating: 7, count: 4000), on: connection)
            guard try await connection.response().status == 200 else { return false }
            #expect(server.requests.last?.body.count == Self.steps * 4000)
            #expect(server.requests.last?.header("apus-timeout-ms") == nil)
            return true
        }
    }

    @Test func `a steady HTTP2 upload outlasts every timeout`() async throws {
        try await run(.ok("done")) { connection, _ in
            try await connection.send(open("POST", flags: 4))
            try await trickle(RawFrames.frame(0, stream: 1, [7]), on: connection)
            try await connection.send(RawFrames.frame(0, flags: 1, stream: 1))
            try await eventually { RawFrames.parse(connection.received).contains { $0.type == 0 } }
            return RawFrames.parse(connection.received).first { $0.type == 0 }?.payload == Array("done".utf8)
        }
    }

    @Test(arguments: [20_000, 400_000])
    func `a slow HTTP2 reader gets its whole response`(size: Int) async throws {
        try await run(.ok(String(repeating: "a", count: size))) { connection, _ in
            let noWindow: [UInt8] = [0, 4, 0, 0, 0, 0]
            try await connection.send(open("GET", flags: 5, settings: noWindow) + RawFrames.window(0, 1 << 20))
            try await trickle(RawFrames.window(1, 100), on: connection)
            try await connection.send(RawFrames.window(1, 1 << 20))
            try await eventually {
                RawFrames.parse(connection.received).contains { $0.type == 3 || $0.type == 0 && $0.flags == 1 }
            }
            return RawFrames.parse(connection.received).filter { $0.type == 0 }.flatMap(\.payload).count == size
        }
    }

    @Test func `a slow HTTP2 reader does not keep the response that it does not read`() async throws {
        try await run(.ok(String(repeating: "a", count: 20_000))) { connection, _ in
            try await connection.send(open("GET", flags: 5, settings: [0, 4, 0, 0, 0, 0], streams: [1, 3]))
            try await trickle(RawFrames.window(1, 100), on: connection)
            return RawFrames.parse(connection.received).filter { $0.type == 3 }.map(\.stream) == [3]
        }
    }

    @Test func `HTTP2 responses that are queued on a slow connection are kept`() async throws {
        try await run(.ok(String(repeating: "a", count: 70_000))) { connection, _ in
            let streams = Array(stride(from: UInt32(1), to: 40, by: 2))
            try await connection.send(open("GET", flags: 5, streams: streams))
            try await trickle(RawFrames.window(0, 1000), on: connection)
            // The first responses may have used up their own windows, too.
            return RawFrames.parse(connection.received).count { $0.type == 3 } <= 1
        }
    }

    @Test func `a silent client gets 408, and a silent service 504 after the upload`() async throws {
        let server = try await ScriptedServer.start { _ in .silence }
        var route = GatewayRoute(.prefix("/api"), to: "api", timeout: .milliseconds(20))
        route.limits.bodyTimeout = .milliseconds(200)
        try await Harness.run(routes: [route], servers: [server]) { harness throws in
            let head = "POST /api HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"
            #expect(try await harness.ask(head + "a").status == 408)
            #expect(try await harness.ask(head + "ab").status == 504)
        }
    }
}
