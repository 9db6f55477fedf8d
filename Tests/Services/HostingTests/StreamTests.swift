import ApusPrimitives
import Foundation
import Hummingbird
import NIOCore
import NIOPosix
import TestSupport
import TestTiers
import Testing

@testable import ApusHosting

/// HTTP/2, and bodies that are streams in either version.
@Suite struct StreamTests {
    private let latch = Latch()

    private func run(changing: (inout HostSettings) -> Void = { _ in }, _ body: (HostBench) async throws -> Void)
        async throws
    {
        try await HostBench.run(
            changing: {
                ($0.requestTimeout, $0.readTimeout, $0.drainTimeout) = (.seconds(120), .seconds(100), .seconds(100))
                // Two tests rely on what this setting gives up: the pool, and Hummingbird's own request bodies.
                $0.requestsOnEventLoop = false
                changing(&$0)
            }, routes: addRoutes, body)
    }

    private func addRoutes(to router: Router<ServiceContext>) {
        router.post("/echo") { request, context in try await request.body.collect(upTo: context.maxUploadSize) }
        router.get("/wait") { _, _ in
            try await latch.wait()
            return "done"
        }
        router.get("/arrived") { _, _ in
            try await eventually { latch.arrived > 0 }
            return "yes"
        }
        router.get("/cancelled") { _, _ in
            try await eventually { latch.cancelled > 0 }
            return "yes"
        }
        router.get("/place") { _, _ in Self.place() }
        router.get("/endless") { _, _ in
            Response(
                status: .ok, body: .init { while true { try await $0.write(ByteBuffer(repeating: 1, count: 8192)) } })
        }
        router.get("/large") { _, _ in ByteBuffer(repeating: 0x78, count: 1 << 23) }
        router.get("/trailers") { _, _ in Response(status: .ok, body: .init { try await $0.finish([.eTag: "last"]) }) }
        router.get("/broken") { _, _ in Response(status: .ok, body: .init { _ in throw CancellationError() }) }
        router.get("/events") { request, _ in
            Response(
                status: .ok,
                body: .init { writer in
                    try await request.body.consumeWithCancellationOnInboundClose { _ in try await latch.wait() }
                    try await writer.finish(nil)
                })
        }
    }

    private static func place() -> String { MultiThreadedEventLoopGroup.currentEventLoop == nil ? "pool" : "loop" }

    private func python(_ name: String, _ bench: HostBench) async throws -> String {
        try await ForeignProgram(
            ["python3", "Traffic/Peers/Gateway/service_streams.py", "\(bench.port)", name], in: ForeignProgram.tests
        ).run()
    }

    private func curl(_ bench: HostBench, _ path: String, _ more: String...) -> ForeignProgram {
        ForeignProgram(
            ["curl", "-sS", "--noproxy", "*", "--http2-prior-knowledge", "http://127.0.0.1:\(bench.port)\(path)"] + more
        )
    }

    @Test func `curl sends and receives bodies larger than the windows`() async throws {
        try await run { bench async throws in
            let text = String(repeating: "0123456789", count: 100_000)
            let echo = try await curl(bench, "/echo", "--data-binary", "@-", "-w", "%{http_version}").run(input: text)
            #expect(echo.count == text.count + 1 && echo.hasSuffix("7892"))
            #expect(try await curl(bench, "/large", "-I").run().contains("content-length: 8388608"))
        }
    }

    @Test(.tags(.system)) func `h2load gets a response on every stream`() async throws {
        try await run { bench async throws in
            let load = ForeignProgram(["h2load", "-n500", "-c4", "-m10", "http://127.0.0.1:\(bench.port)/place"])
            #expect(try await load.run().contains("500 2xx"))
            try await eventually { bench.host.connections.count == 0 }
        }
    }

    @Test(.tags(.system)) func `a stream is rejected like an HTTP 1_1 request, and the connection stays open`()
        async throws
    {
        try await run(changing: { $0.maxBodyBytes = 100 }) { bench async throws in
            let statuses = try await python("refused", bench)
            #expect(statuses == "400 400 400 414 431 417 413 413 200")
        }
    }

    @Test(.tags(.system)) func `a stream that stalls in either direction is ended`() async throws {
        try await run(changing: { $0.readTimeout = .milliseconds(300) }) { bench async throws in
            // On a busy machine the client may miss the same limit with its first bytes.
            try await eventually { (try? await python("slow", bench)) == "408 CANCEL" }
        }
    }

    @Test(.tags(.system), arguments: [("reset", "200"), ("parts", "hi last INTERNAL_ERROR")])
    func `resets cancel handlers, and interim responses, trailers and failures arrive`(name: String, expected: String)
        async throws
    {
        try await run { bench async throws in
            let outcome = try await python(name, bench)
            #expect(outcome == expected)
        }
    }

    @Test func `a graceful stop lets a stream end`() async throws {
        try await run { bench async throws in
            async let answer = curl(bench, "/wait").run()
            try await eventually { latch.arrived == 1 }
            await bench.stop()
            try await eventually { (try? await bench.get("/livez")) == nil }
            latch.open()
            #expect(try await answer == "done")
            try await bench.waitUntilEnded()
        }
    }

    @Test func `a stream of events learns from Hummingbird that its client has left`() async throws {
        try await run { bench async throws in
            let connection = try await bench.connect()
            try await connection.send(HostBench.text("GET", "/events"))
            try await eventually { latch.arrived == 1 }
            await connection.close()
            try await eventually { latch.cancelled == 1 }
            latch.open()
            #expect(try await curl(bench, "/events", "-w", "%{http_code}").run() == "200")
        }
    }

    @Test func `a long response arrives in full before the connection ends`() async throws {
        try await run { bench async throws in
            let client = curl(bench, "/large", "--http1.0", "-o", "/dev/null", "-w", "%{size_download}")
            #expect(try await client.run() == "8388608")
        }
    }

    @Test(.tags(.system)) func `handlers run off the event loop, so that they may block`() async throws {
        try await run { bench in
            let places = try await [bench.get("/place").bodyText, curl(bench, "/place").run()]
            #expect(Set(places) == ["pool"])
            #expect(try await python("parts", bench) == "hi last INTERNAL_ERROR")
        }
    }
}
