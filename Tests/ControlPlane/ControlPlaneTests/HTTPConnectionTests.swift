import NIOCore
import NIOEmbedded
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusControlPlane

/// One connection on a manual clock.
@Suite("An HTTP connection", .timeLimit(.minutes(1))) struct HTTPConnectionTests {
    private let channel = NIOAsyncTestingChannel()

    private func open(
        _ answer: @escaping @Sendable (HTTPRequest, HTTPReplier) async throws -> Void = { request, replier in
            try await replier.send(.text(.ok, "\(request.method) \(request.body.readableBytes)"))
        }
    ) async throws {
        let channel = channel
        try await channel.eventLoop.submit {
            try HTTPConnection(
                limits: .init(bodyBytes: 10, request: .seconds(30), idle: .seconds(120)), handler: answer
            ).join(channel)
        }.get()
        try await channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1))
    }

    private func send(_ text: String) async throws {
        try await channel.writeInbound(ByteBuffer(string: text))
    }

    /// Returns all output, once it contains `text`.
    private func output(until text: String) async throws -> String {
        var output = ""
        while !output.contains(text) {
            output += String(buffer: try await channel.waitForOutboundWrite(as: ByteBuffer.self))
        }
        return output
    }

    @Test("Requests follow one another on a connection, also without waiting")
    func keepAlive() async throws {
        try await open()
        try await send("GET /a HTTP/1.1\r\nHost: x\r\n\r\nPOST /b HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc")
        #expect(try await output(until: "GET 0").hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(try await output(until: "POST 3").hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(channel.isActive)
    }

    @Test(
        "A connection closes after the response if the client asks for it",
        arguments: [
            "1.1\r\nConnection: close", "1.0", "1.0\r\nConnection: close, keep-alive",
            "1.0\r\nProxy-Connection: keep-alive",
        ])
    func closes(version: String) async throws {
        try await open()
        try await send("GET / HTTP/\(version)\r\nHost: x\r\n\r\n")
        let answer = try await output(until: "GET 0").lowercased()
        #expect(answer.contains("connection: close") == version.hasPrefix("1.1") && !answer.contains("keep-alive"))
        try await eventually { !channel.isActive }
    }

    @Test(
        "A request gets its response, whatever follows it",
        arguments: ["1.0\r\n", "1.1\r\nConnection: close\r\n", "1.1\r\n"],
        ["GET / HTTP/1.1\r\nHost: x\r\n\r\n", "\0\r\n\r\n"])
    func more(version: String, next: String) async throws {
        try await open()
        try? await send("PUT / HTTP/\(version)Host: x\r\n\r\n\(next)")
        _ = try await output(until: "PUT 0")
        guard version == "1.1\r\n", next.hasPrefix("GET") else { return try await eventually { !channel.isActive } }
        _ = try await output(until: "GET 0")
    }

    @Test("An HTTP/1.0 client gets a keep-alive header, and no chunks")
    func oldClient() async throws {
        try await open { request, replier in
            guard request.path == "/stream" else { return try await replier.send(.text(.ok, "whole")) }
            try await replier.begin(.ok, [:])
            try await replier.write(ByteBuffer(string: "piece"))
            try await replier.end()
        }
        try await send("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n")
        let whole = try await output(until: "whole")
        #expect(whole.hasPrefix("HTTP/1.0 200 OK\r\n"))
        #expect(whole.contains("\r\nConnection: keep-alive\r\n"))
        #expect(channel.isActive)
        try await send("GET /stream HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n")
        let stream = try await output(until: "piece").lowercased()
        #expect(!stream.contains("chunked") && !stream.contains("connection:"))
        #expect(stream.hasSuffix("\r\n\r\npiece"))
        try await eventually { !channel.isActive }
    }

    @Test(
        "The connection stays usable after an upgrade offer",
        arguments: [
            ("GET", "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQ\r\n", ""),
            ("POST", "connection: upgrade\r\nupgrade: h2c\r\nContent-Length: 3\r\n", "abc"),
            ("POST", "Connection: Upgrade\r\nUpgrade: x\r\nTransfer-Encoding: chunked\r\n", "3\r\nabc\r\n0\r\n\r\n"),
            ("GET", "Connection: Upgrade\r\nUpgrade: websocket\r\n", ""), ("GET", "Upgrade: h2c\r\n", ""),
            ("CONNECT", "", ""),
        ])
    func upgrade(method: String, fields: String, body: String) async throws {
        try await open()
        let target = method == "CONNECT" ? "a:1" : "/"
        let request = "\(method) \(target) HTTP/1.1\r\nHost: x\r\n\(fields)\r\n\(body)"
        let answer = "\(method) \(body.isEmpty ? 0 : 3)"
        for _ in 0..<2 {
            try await send(request)
            _ = try await output(until: answer)
        }
        // Pipelined requests, split at arbitrary positions.
        let ahead = request + request + "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
        try await send(String(ahead.prefix(request.count + 9)))
        try await send(String(ahead.dropFirst(request.count + 9)))
        _ = try await output(until: answer)
        _ = try await output(until: answer)
        if method != "GET" { _ = try await output(until: "GET 0") }
        #expect(channel.isActive)
    }

    @Test(
        "Host is one, valid, and may be empty",
        arguments: [
            ("", "missing required Host header"), ("Host: a\r\nHost: a\r\n", "too many Host headers"),
            ("Host: a b\r\n", "malformed Host header"), ("Host:\r\n", nil), ("Host: [::1]:2379\r\n", nil),
        ])
    func host(fields: String, reason: String?) async throws {
        try await open()
        try await send("GET / HTTP/1.1\r\n\(fields)\r\n")
        guard let reason else { return _ = try await output(until: "GET 0") }
        #expect(try await output(until: "400 Bad Request: \(reason)").contains("\r\nDate: "))
    }

    @Test("An absolute URL stands in for Host")
    func absolute() async throws {
        try await open { request, replier in try await replier.send(.text(.ok, "\(request.host) \(request.path).")) }
        try await send("GET http://[::1]:1/a?b HTTP/1.1\r\nHost: x\r\n\r\n")
        _ = try await output(until: "::1 /a.")
        try await send("GET /a HTTP/1.1\r\nHost: x:1\r\n\r\n")
        _ = try await output(until: "x /a.")
    }

    @Test("A body may reach the limit but not exceed it, however it is framed")
    func bound() async throws {
        try await open()
        try await send("POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\na\r\n0123456789\r\n0\r\n\r\n")
        _ = try await output(until: "POST 10")
        try await send("POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nb\r\n0123456789a\r\n")
        #expect(try await output(until: "too large").hasPrefix("HTTP/1.1 413"))
        await channel.testingEventLoop.advanceTime(by: .seconds(1))
        try await eventually { !channel.isActive }
    }

    @Test("A length that is too large is rejected before the body")
    func length() async throws {
        try await open()
        try await send("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 11\r\nExpect: 100-continue\r\n\r\n")
        #expect(try await output(until: "too large").hasPrefix("HTTP/1.1 413"))
    }

    @Test("A client that expects 100 Continue may send its body")
    func goesOn() async throws {
        try await open()
        try await send("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")
        _ = try await output(until: "100 Continue")
        try await send("ab")
        _ = try await output(until: "POST 2")
    }

    @Test("The connection is closed after an incomplete request or silence")
    func slow() async throws {
        try await open()
        try await send("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\na")
        await channel.testingEventLoop.advanceTime(by: .seconds(29))
        #expect(channel.isActive)
        await channel.testingEventLoop.advanceTime(by: .seconds(1))
        try await eventually { !channel.isActive }
    }

    @Test("Between requests a connection may be idle for longer")
    func idle() async throws {
        try await open()
        try await send("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        _ = try await output(until: "GET 0")
        await channel.testingEventLoop.advanceTime(by: .seconds(100))
        #expect(channel.isActive)
        await channel.testingEventLoop.advanceTime(by: .seconds(20))
        try await eventually { !channel.isActive }
    }

    @Test("The handler's task is cancelled when the client disconnects")
    func cancels() async throws {
        let (ended, end) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        try await open { _, replier in
            try await replier.begin(.ok, [:])
            defer { end.yield() }
            for await _ in AsyncStream<Void>(bufferingPolicy: .bufferingNewest(1), { _ in }) {}
            try Task.checkCancellation()
        }
        try await send("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        _ = try await output(until: "chunked")
        try await channel.close()
        for await _ in ended { break }
    }

    @Test("Input that is not HTTP gets a 400, and the connection closes")
    func garbage() async throws {
        try await open()
        try? await send("\u{0}\u{1}garbage\r\n\r\n")
        let answer = try await output(until: "\r\n\r\n400 Bad Request")
        #expect(answer.hasPrefix("HTTP/1.1 400") && answer.contains("\r\nDate: "))
        try await eventually { !channel.isActive }
    }
}
