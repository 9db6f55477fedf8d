import ApusPrimitives
import ApusResilience
import Hummingbird
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ApusHosting

/// Requests that begin on the event loop, with `HostSettings.requestsOnEventLoop`.
@Suite struct DirectRequestTests {
    private let latch = Latch()
    private let handled = Locked(0)

    private func run(_ body: (HostBench) async throws -> Void) async throws {
        try await HostBench.run(
            changing: {
                ($0.requestTimeout, $0.readTimeout, $0.drainTimeout) = (.seconds(120), .seconds(100), .seconds(100))
                $0.requestsOnEventLoop = true
            }, routes: addRoutes, body)
    }

    private func addRoutes(to router: Router<ServiceContext>) {
        router.post("/place") { request, _ in
            let place = MultiThreadedEventLoopGroup.currentEventLoop == nil ? "pool" : "loop"
            handled.withLock { $0 += 1 }
            return try await place + " " + String(buffer: request.body.collect(upTo: 100))
        }
        router.get("/id") { _, context in context.id }
        router.get("/wait") { _, _ in
            try await latch.wait()
            return "done"
        }
        router.get("/yield") { _, _ in
            // The loop cannot run this before the handler has left it.
            try await MultiThreadedEventLoopGroup.currentEventLoop?.submit {}.get()
            return "resumed"
        }
        router.get("/cancelled") { _, _ in "\(Task.isCancelled)" }
        router.get("/deaf") { _, _ in
            try await Task { try await latch.wait() }.value
            handled.withLock { $0 += 1 }
            return "done"
        }
        router.get("/bytes/:count") { _, context in
            handled.withLock { $0 += 1 }
            return ByteBuffer(repeating: 0x78, count: try context.parameters.require("count", as: Int.self))
        }
        router.get("/pieces") { _, _ in
            Response(status: .ok, body: .init(contentsOf: [ByteBuffer(string: "a"), ByteBuffer(string: "b")]))
        }
        router.get("/events") { _, _ in
            Response(
                status: .ok,
                body: .init { writer in
                    try await writer.write(ByteBuffer(string: "first"))
                    try await latch.wait()
                    try await writer.finish(nil)
                })
        }
        router.get("/fields") { request, _ in request.headers.map(\.description).joined(separator: ";") }
        router.get("/broken") { _, _ in
            Response(status: .ok, body: .init(contentLength: 1) { _ in throw CancellationError() })
        }
    }

    private static func post(_ body: String, length: Int? = nil) -> String {
        HostBench.text("POST", "/place", headers: "Content-Length: \(length ?? body.utf8.count)\r\n") + body
    }

    @Test func `a complete request begins on the event loop, and an incomplete one does not`() async throws {
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(Self.post("ab", length: 4))
            try await eventually { handled.withLock { $0 } == 1 }
            try await connection.send("cd")
            #expect(try await connection.response().bodyText == "pool abcd")
            try await connection.send(Self.post("ef"))
            #expect(try await connection.response().bodyText == "loop ef")
            await connection.close()
        }
    }

    @Test func `pipelined requests of every kind get their responses in order`() async throws {
        let long = DirectReply.maxBodyBytes + 1
        let kinds = [
            (Self.post("a"), " a"), (HostBench.text("GET", "/yield"), "resumed"),
            (HostBench.text("GET", "/pieces"), "ab"),
            (HostBench.text("GET", "/bytes/\(long)"), String(repeating: "x", count: long)),
            (HostBench.text("POST", "/place", headers: "Transfer-Encoding: chunked\r\n") + "1\r\nb\r\n0\r\n\r\n", " b"),
        ]
        let exchanges = kinds.flatMap { first in kinds.flatMap { [first, $0] } }
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(exchanges.map(\.0).joined())
            for (_, expected) in exchanges { #expect(try await connection.response().bodyText.hasSuffix(expected)) }
            await connection.close()
        }
    }

    @Test func `a long pipeline does not nest, and each request has its own ID`() async throws {
        let count = 1500
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(String(repeating: HostBench.text("GET", "/id"), count: count))
            var ids = Set<String>()
            for _ in 0..<count { ids.insert(try await connection.response().bodyText) }
            #expect(ids.count == count)
            await connection.close()
        }
    }

    @Test func `responses do not pile up for a client that does not read them`() async throws {
        let count = 1000
        let request = HostBench.text("GET", "/bytes/\(DirectReply.maxBodyBytes)")
        try await HostBench.run(
            changing: { ($0.requestsOnEventLoop, $0.readTimeout) = (true, .milliseconds(300)) }, routes: addRoutes
        ) { bench in
            let connection = try await bench.connect(reads: false)
            try await connection.send(String(repeating: request, count: count))
            try await eventually { handled.withLock { $0 } > 0 && bench.host.connections.count == 0 }
            #expect(handled.withLock { $0 } < count / 2)
            await connection.close()
        }
    }

    @Test func `a client that half-closes still gets the response`() async throws {
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(HostBench.text("GET", "/wait"))
            try await connection.finishSending()
            try await eventually { latch.arrived == 1 }
            latch.open()
            #expect(try await connection.response().bodyText == "done")
            try await connection.waitUntilClosed()
            await connection.close()
        }
    }

    @Test func `a body of unknown length is streamed, and one that throws closes the connection`() async throws {
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(HostBench.text("GET", "/events") + HostBench.text("GET", "/broken"))
            try await eventually { connection.receivedText.contains("first") }
            latch.open()
            try await connection.waitUntilClosed()
            #expect(connection.receivedText.hasSuffix("first\r\n0\r\n\r\n"))
            await connection.close()
        }
    }

    @Test func `after a handler has waited, requests begin on the pool, and the host still stops`() async throws {
        try await run { bench in
            let connection = try await bench.connect()
            try await connection.send(HostBench.text("GET", "/yield") + Self.post("a") + Self.post("b"))
            for expected in ["resumed", "pool a", "pool b"] {
                #expect(try await connection.response().bodyText == expected)
            }
            await bench.stop()
            try await bench.waitUntilEnded()
            await connection.close()
        }
    }

    @Test(arguments: [false, true])
    func `a graceful stop waits for a handler that outlives its connection`(inWorker: Bool) async throws {
        try await run { bench in
            let connection = try await bench.connect()
            if inWorker {
                try await connection.send(HostBench.text("GET", "/yield"))
                #expect(try await connection.response().bodyText == "resumed")
            }
            try await connection.send(HostBench.text("GET", "/deaf"))
            try await eventually { latch.arrived == 1 }
            bench.host.connections.closeAll()
            await bench.stop()
            try await eventually { (try? await bench.connect().close()) == nil }
            #expect(!bench.hasEnded.withLock { $0 })
            latch.open()
            try await bench.waitUntilEnded()
            #expect(handled.withLock { $0 } == 1)
            await connection.close()
        }
    }

    @Test func `a request has its own fields, whatever the one before it had`() async throws {
        let lists = [["A: 1", "B: 2"], ["A: 1", "B: 3", "C: "], ["a: 1", "C: 3"], ["a: 12"], [], ["a: 12", "a: 1"]]
        try await run { bench in
            let connection = try await bench.connect()
            for list in lists {
                try await connection.send(HostBench.text("GET", "/fields", headers: list.map { $0 + "\r\n" }.joined()))
                #expect(try await connection.response().bodyText == list.joined(separator: ";"))
            }
            await connection.close()
        }
    }

    @Test func `a missed deadline counts as a failure, and does not cancel the next request`() async throws {
        try await HostBench.run(
            changing: { ($0.requestsOnEventLoop, $0.requestTimeout) = (true, .milliseconds(300)) }, routes: addRoutes
        ) { bench in
            let connection = try await bench.connect()
            // The first begins on the event loop, the second in the connection's worker.
            for _ in 0..<2 {
                try await connection.send(HostBench.text("GET", "/wait") + HostBench.text("GET", "/cancelled"))
                #expect(try await connection.response().status == 504)
                #expect(try await connection.response().bodyText == "false")
            }
            let counts = bench.host.policy.snapshot().counts
            #expect((counts.failed, counts.cancelled) == (2, 0))
            await connection.close()
        }
    }

    // MARK: The tests of the default path, repeated

    @Test func `connections are kept and closed as on the default path`() async throws {
        try await HostBench.$requestsOnEventLoop.withValue(true) {
            try await ConnectionTests().`an upgrade is ignored and the connection stays open`()
            try await ConnectionTests().`an HTTP 1_0 connection is kept alive on request, and the response says so`()
            try await ConnectionTests().`an HTTP 1_0 connection is closed without keep-alive`()
            try await ConnectionTests().`a response without a body ends with its head`()
            try await ConnectionTests().`only OPTIONS may have an asterisk as its target`()
            try await SlowClientTests().`a body that is never completed is 408`()
            try await SlowClientTests().`a connection without a request is closed`()
            try await SlowClientTests().`a client that does not read its response is disconnected`()
            try await SlowClientTests().`a client that expects 100 Continue gets it`()
            try await SlowClientTests().`pipelined requests get their responses in order`()
        }
    }

    @Test func `deadlines, limits and errors are those of the default path`() async throws {
        try await HostBench.$requestsOnEventLoop.withValue(true) {
            try await LoadTests().`the default deadline ends a handler with 504`()
            try await LoadTests().`a deadline of the caller's is honoured when it is earlier`()
            try await LoadTests().`above the limit requests get 503 with Retry-After, health does not`()
            try await LoadTests().`a client that disconnects cancels its handler`()
            try await RejectionTests().`a body over the limit is 413, and one at the limit is accepted`()
            try await RejectionTests().`a handler's unknown error is a 500 that leaks nothing, and is logged`()
            try await CrossSiteTests().`cross-site requests and foreign names are rejected, and all others pass`()
            try await StandardRoutesTests().`metrics count requests by route, not by path`()
            try await TraceTests().`the caller's trace is continued`()
        }
    }

    @Test func `the host stops as on the default path`() async throws {
        try await HostBench.$requestsOnEventLoop.withValue(true) {
            try await LifecycleTests().`a graceful stop deregisters first and completes what is in flight`()
            try await LifecycleTests().`a request that does not end is aborted after the drain timeout`()
            try await LifecycleTests().`its own services run before the first request and after the last`()
        }
    }
}
