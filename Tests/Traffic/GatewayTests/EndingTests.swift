import NIOCore
import TestSupport
import Testing

@testable import ApusGateway

/// Tests how the gateway ends responses and connections, and whether the client can detect truncation.
struct EndingTests {
    private static let request = "GET /api HTTP/1.0\r\n\r\n"
    private static let begun = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nbegun\r\n"

    @Test func `a body that ends with its connection is reset when the gateway stops`() async throws {
        var client: RawConnection?
        try await Harness.run(servers: [ScriptedServer.start { _ in .raw(Self.begun) }]) { harness in
            client = try await harness.connect()
            try await client?.send(Self.request)
            try await eventually { client?.receivedText.hasSuffix("begun") == true }
        }
        #expect(try await client?.endsWithReset() == true)
    }

    @Test func `a body that ends with its connection is reset when the client has half-closed`() async throws {
        try await Harness.run(servers: [ScriptedServer.start { _ in .raw(Self.begun) }]) { harness in
            let client = try await SlowClient.connect(port: harness.port)
            try await client.send(Self.request)
            try await client.read { client.ends(with: "begun") }
            try await client.finishSending()
            try await client.read { client.isClosed }
            #expect(client.wasReset)
        }
    }

    @Test func `a complete body is not reset, although the gateway closes before it is read`() async throws {
        let body = String(repeating: "a", count: 20_000) + "end"
        let server = try await ScriptedServer.start { _ in .raw("HTTP/1.1 200 OK\r\n\r\n" + body, then: .close) }
        try await Harness.run(servers: [server], changing: { $0.lingerTimeout = .milliseconds(1) }) { harness in
            let client = try await SlowClient.connect(port: harness.port)
            try await client.send(Self.request)
            try await eventually { server.requests.count == 1 }
            try await harness.expectQuiet()
            try await client.read { client.isClosed }
            #expect(client.received > body.count && !client.wasReset)
        }
    }

    @Test func `a client can finish a rejected upload, and then read the 413`() async throws {
        try await Harness.run(changing: { $0.lingerTimeout = .milliseconds(1) }) { harness in
            let client = try await harness.connect()
            try await client.send("PUT /api HTTP/1.1\r\nHost: a\r\nContent-Length: 3000000\r\n\r\n")
            for _ in 0..<6 {
                let next = ContinuousClock.now + .milliseconds(30)
                try await eventually { ContinuousClock.now >= next }
                try await client.send([UInt8](repeating: 7, count: 1000))
            }
            #expect(try await client.response().status == 413)
            await client.close()
        }
    }

    /// If each reset counted as progress of the others, these would take a minute.
    @Test(arguments: [0, 1 << 20] as [UInt32])
    func `unread HTTP2 downloads are reset together`(streamWindow: UInt32) async throws {
        let server = try await ScriptedServer.start { _ in .ok(String(repeating: "a", count: 70_000)) }
        try await Harness.run(servers: [server], changing: { $0.stallTimeout = .seconds(1) }) { harness in
            let client = try await harness.connect()
            let fields = [(":method", "GET"), (":scheme", "http"), (":authority", "a"), (":path", "/api")]
            try await client.send(RawFrames.preface + RawFrames.frame(4, [0, 4] + RawFrames.integer(streamWindow)))
            try await client.send(RawFrames.settingsAck)
            for stream in stride(from: UInt32(1), to: 120, by: 2) {
                try await client.send(RawFrames.frame(1, flags: 5, stream: stream, fields.flatMap(RawFrames.field)))
            }
            try await eventually(within: .seconds(20)) { RawFrames.parse(client.received).count { $0.type == 3 } == 60 }
            await client.close()
        }
    }
}

extension RawConnection {
    /// Waits for the end, and returns whether it was a reset. After a normal close, a write still succeeds.
    fileprivate func endsWithReset() async throws -> Bool {
        try await waitUntilClosed()
        let wasReset = (try? await send("x")) == nil
        await close()
        return wasReset
    }
}
