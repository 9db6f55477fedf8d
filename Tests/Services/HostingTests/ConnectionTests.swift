import ApusHosting
import ApusObservability
import ApusPrimitives
import Hummingbird
import TestSupport
import Testing

/// How responses end, and which connections stay open after them.
@Suite struct ConnectionTests {
    static func run(_ body: (HostBench) async throws -> Void) async throws {
        try await HostBench.run(
            routes: { router in
                router.get("/cart") { _, _ in "cart" }
                router.post("/cart") { request, context in
                    String(buffer: try await request.body.collect(upTo: context.maxUploadSize))
                }
                router.get("/stream") { _, _ in
                    Response(
                        status: .ok,
                        body: .init { writer in
                            try await writer.write(ByteBuffer(string: "one "))
                            try await writer.write(ByteBuffer(string: "two"))
                            try await writer.finish(nil)
                        })
                }
                router.get("/none/{status}") { _, context in
                    Response(
                        status: .init(code: try context.parameters.require("status", as: Int.self)),
                        body: .init(byteBuffer: ByteBuffer(string: "not to be sent")))
                }
                router.head("/loud") { _, _ in "not to be sent" }
            }, body)
    }

    /// Sends `requests` pipelined or one by one, and expects a response to each on the same connection.
    private func exchange(
        _ bench: HostBench, _ requests: [(text: String, body: String)], atOnce: Bool
    ) async throws -> [RawResponse] {
        let connection = try await bench.connect()
        var answers: [RawResponse] = []
        if atOnce { try await connection.send(requests.map(\.text).joined()) }
        for request in requests {
            if !atOnce { try await connection.send(request.text) }
            let answer = try await connection.response(isHead: request.text.hasPrefix("HEAD "))
            #expect(answer.bodyText == request.body, "\(request.text)")
            answers.append(answer)
        }
        #expect(!connection.isClosed)
        await connection.close()
        return answers
    }

    private static let upgrades = [
        "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n",
        "Upgrade: websocket\r\nConnection: keep-alive,  upgrade \r\nSec-WebSocket-Version: 13\r\n",
        "Upgrade: TLS/1.3, h2c\r\nConnection: x\r\nConnection: \tUPGRADE\r\n",
        "Upgrade: h2c\r\nConnection: upgrade\t\r\n",
        "Upgrade: h2c\r\n", "Upgrade:\r\nConnection: Upgrade\r\n", "Connection: Upgrade\r\n",
        "Upgrade: h2c\r\nConnection: upgrades, \"upgrade\"\r\n",
    ]

    @Test func `an upgrade is ignored and the connection stays open`() async throws {
        try await Self.run { bench in
            for fields in Self.upgrades {
                let body = "Content-Length: 5\r\n"
                let requests = [
                    (HostBench.text("GET", "/cart", headers: fields), "cart"), (HostBench.text("GET", "/cart"), "cart"),
                    (HostBench.text("POST", "/cart", headers: fields + body) + "hello", "hello"),
                    (
                        HostBench.text("POST", "/cart", headers: fields + "Transfer-Encoding: chunked\r\n")
                            + "2\r\nhi\r\n0\r\n\r\n", "hi"
                    ),
                    (HostBench.text("HEAD", "/cart", headers: fields), ""), (HostBench.text("GET", "/cart"), "cart"),
                ]
                for atOnce in [true, false] { _ = try await exchange(bench, requests, atOnce: atOnce) }
            }
        }
    }

    @Test func `an HTTP 1_0 connection is kept alive on request, and the response says so`() async throws {
        try await Self.run { bench in
            let kept = "Connection: Keep-Alive\r\n\r\n"
            let requests: [(String, String?)] = [
                ("GET /cart HTTP/1.0\r\n" + kept, "cart"), ("GET /none/204 HTTP/1.0\r\n" + kept, ""),
                ("GET /none/304 HTTP/1.0\r\n" + kept, ""), ("HEAD /stream HTTP/1.0\r\n" + kept, ""),
                ("GET /nowhere/%zz HTTP/1.0\r\nContent-Length: 0\r\n" + kept, nil),
                ("GET /cart HTTP/1.0\r\n" + kept, "cart"),
            ]
            let connection = try await bench.connect()
            for (text, body) in requests {
                try await connection.send(text)
                let answer = try await connection.response(isHead: text.hasPrefix("HEAD "))
                #expect(answer.header("connection") == "keep-alive", "\(text)")
                #expect(answer.header("transfer-encoding") == nil)
                if let body { #expect(answer.bodyText == body) }
            }
            // The length is unknown, so only closing the connection can end the response.
            try await connection.send("GET /stream HTTP/1.0\r\n" + kept)
            let streamed = try await connection.response()
            #expect(streamed.header("connection") == "close" && streamed.header("transfer-encoding") == nil)
            #expect(streamed.bodyText == "one two")
            try await connection.waitUntilClosed()
            await connection.close()
        }
    }

    @Test func `an HTTP 1_0 connection is closed without keep-alive`() async throws {
        try await Self.run { bench in
            for fields in [
                "", "Connection: close\r\n", "Host: demo\r\n", "Connection: keep-alive, close\r\n",
                "Proxy-Connection: keep-alive\r\n",
            ] {
                let connection = try await bench.connect()
                try await connection.send("GET /cart HTTP/1.0\r\n\(fields)\r\n")
                let answer = try await connection.response()
                #expect(answer.bodyText == "cart" && answer.header("connection") == "close")
                try await connection.waitUntilClosed()
                await connection.close()
            }
        }
    }

    @Test func `a response without a body ends with its head`() async throws {
        try await Self.run { bench in
            let requests = [
                (HostBench.text("HEAD", "/stream"), ""), (HostBench.text("GET", "/none/204"), ""),
                (HostBench.text("GET", "/none/304"), ""), (HostBench.text("HEAD", "/loud"), ""),
                (HostBench.text("GET", "/stream"), "one two"), (HostBench.text("HEAD", "/cart"), ""),
            ]
            for atOnce in [true, false] {
                let answers = try await exchange(bench, requests, atOnce: atOnce)
                #expect(answers[1].header("content-length") == nil && answers[5].header("content-length") == "4")
            }
        }
    }

    private static let hosts = [
        ("", 200), ("demo:8080", 200), ("demo:", 200), ("[::1]:80", 200), ("a_b.localhost", 200), ("m%C3%BCller", 200),
        ("  demo \t", 200), ("a b", 400), ("a/b", 400), ("u@a", 400), ("a:80:90", 400), ("a:b", 400), ("[::1", 400),
    ]

    @Test func `Host must be empty or a valid host`() async throws {
        try await Self.run { bench in
            for (host, status) in Self.hosts {
                let answer = try await bench.ask("GET /cart HTTP/1.1\r\nHost:\(host)\r\n\r\n")
                #expect(answer.status == status, "\(host)")
            }
        }
    }

    @Test func `a proxy method is rejected, and the bytes after it are not read as a request`() async throws {
        try await Self.run { bench in
            let connection = try await bench.connect()
            try await connection.send("CONNECT a:80 HTTP/1.1\r\nHost: a:80\r\n\r\n" + HostBench.text("GET", "/cart"))
            _ = try await connection.response().problem(400)
            try await connection.waitUntilClosed()
            #expect(!connection.receivedText.contains("cart"))
            await connection.close()
        }
    }

    @Test func `only OPTIONS may have an asterisk as its target`() async throws {
        try await Self.run { bench in
            #expect(try await bench.ask(HostBench.text("OPTIONS", "*")).status == 204)
            _ = try await bench.ask(HostBench.text("GET", "*")).problem(400)
            #expect(try await bench.ask(HostBench.text("OPTIONS", "/cart")).header("allow") == "GET, HEAD, POST")
        }
    }

    @Test func `every response has a date`() async throws {
        try await Self.run { bench in
            for request in [HostBench.text("GET", "/cart"), HostBench.text("GET", "/nowhere"), "nonsense\r\n\r\n"] {
                let now = HTTPDate.now
                let answer = try await bench.ask(request)
                let date = try #require(answer.header("date").flatMap { HTTPDate($0, now: now.unixSeconds) })
                // Hummingbird's clock ticks once a second.
                #expect(date.unixSeconds >= now.unixSeconds - 60 && date <= .now)
                #expect(answer.headers.count { $0.name.lowercased() == "date" } == 1)
            }
        }
    }

    @Test func `white space around a header value is ignored`() async throws {
        try await Self.run { bench in
            let fields = "Content-Length: 5 \r\nExpect:  100-Continue \r\nContent-Type:\ttext/plain \t\r\n"
            let connection = try await bench.connect()
            try await connection.send(HostBench.text("POST", "/cart", headers: fields))
            #expect(try await connection.response().status == 100)
            try await connection.send("hello")
            #expect(try await connection.response().bodyText == "hello")
            let chunked = HostBench.text("POST", "/cart", headers: "Transfer-Encoding: Chunked \r\n")
            try await connection.send(chunked + "2\r\nhi\r\n0\r\n\r\n")
            #expect(try await connection.response().bodyText == "hi")
            await connection.close()
        }
    }
}
