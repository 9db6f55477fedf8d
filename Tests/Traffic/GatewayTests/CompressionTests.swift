import TestSupport
import Testing

@testable import ApusGateway

@Suite struct CompressionTests {
    private static let text = (0..<20_000).map(String.init).joined(separator: " ")
    private static let html = "Content-Type: Text/HTML; charset=utf-8\r\n"

    private func run(_ replies: [Reply], _ body: (Harness) async throws -> Void) async throws {
        let server = try await ScriptedServer.start { replies[Int($0.path.dropFirst()) ?? 0] }
        var route = GatewayRoute(.prefix("/"), to: "api", timeout: .seconds(120))
        route.compression = ResponseCompression()
        route.cache = ResponseCache()
        try await Harness.run(routes: [route], servers: [server], body)
    }

    @Test func `curl decodes whole, chunked and cached bodies in every version`() async throws {
        let chunks = "\(String(Self.text.count, radix: 16))\r\n\(Self.text)\r\n0\r\n\r\n"
        try await run([
            .ok(Self.text, headers: "\(Self.html)ETag: \"1\"\r\nCache-Control: max-age=3600\r\n"),
            .raw("HTTP/1.1 200 OK\r\n\(Self.html)Transfer-Encoding: chunked\r\nETag: W/\"1\"\r\n\r\n\(chunks)"),
        ]) { harness in
            for version in ["--http1.0", "--http1.1", "--http2-prior-knowledge"] {
                for path in 0...1 {
                    let url = "http://127.0.0.1:\(harness.port)/\(path)"
                    let output = try await ForeignProgram([
                        "curl", "-sSi", "--noproxy", "*", "--compressed", version, url,
                    ]).run()
                    let (head, isWhole) = (output.prefix(400), output.hasSuffix("\r\n\r\n" + Self.text))
                    #expect(isWhole && head.contains("content-encoding: gzip") && head.contains(": W/\"1\""), "\(head)")
                }
            }
            let plain = try await harness.get("/0")
            #expect(plain.body.count == Self.text.count && plain.header("vary") == "Accept-Encoding")
        }
    }

    @Test func `a short, encoded, partial or binary body is not compressed`() async throws {
        let body = String(Self.text.prefix(1024))
        let fields = [
            "", "Content-Type: image/png\r\n", "Content-Type: text/event-stream\r\n",
            "\(Self.html)Content-Encoding: br\r\n",
            "\(Self.html)Cache-Control: no-transform\r\n",
        ]
        let replies: [Reply] =
            fields.map { .ok(body, headers: $0) } + [
                .ok(String(body.dropLast()), headers: Self.html),
                .raw("HTTP/1.1 206 X\r\n\(Self.html)Content-Length: 1024\r\n\r\n\(body)"),
            ]
        try await run(replies) { harness in
            for index in replies.indices {
                let response = try await harness.get("/\(index)", headers: "Accept-Encoding: gzip\r\n")
                #expect(response.bodyText.hasPrefix("0 1 2"), "\(index)")
            }
        }
    }

    @Test func `weights decide whether gzip is accepted`() {
        for value in ["gzip", "br, GZIP ; q=0.5", "*", "x-gzip"] { #expect(ResponseCompression.acceptsGzip(value)) }
        for value in [nil, "", "br", "gzip;q=0", "*, gzip;q=0.0", "gzip;q=0.5, identity", "gzip;q=nan"] {
            #expect(!ResponseCompression.acceptsGzip(value))
        }
    }
}
