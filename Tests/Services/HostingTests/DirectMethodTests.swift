import ApusPrimitives
import ApusRPC
import ApusResilience
import Hummingbird
import TestSupport
import Testing

@testable import ApusHosting

/// Requests for methods, which bypass Hummingbird's loop and run on the global pool.
@Suite(.timeLimit(.minutes(2))) struct DirectMethodTests {
    @TaskLocal private static var owner = "nobody"
    private static let wait = HostBench.text("GET", "/wait")
    private let latch = Latch()
    private let texts = Locked(0)

    private func run(changing: (inout HostSettings) -> Void = { _ in }, _ body: (HostBench) async throws -> Void)
        async throws
    {
        let service = RPCService("Test") { service in
            service.on(RPCMethod<NoContent, String>("Test.Wait", .safe, rest: "GET /wait")) { _ in
                try await latch.wait()
                return "done"
            }
            service.on(RPCMethod<Int, String>("Test.Text", .safe, rest: "GET /text/{count}")) { count in
                texts.withLock { $0 += 1 }
                return String(repeating: "x", count: count)
            }
            service.on(RPCMethod<String, String>("Test.Echo", rest: "POST /echo")) { $0 }
            service.on(RPCMethod<NoContent, String>("Test.Owner", .safe, rest: "GET /owner")) { _ in Self.owner }
        }
        try await HostBench.run(
            rpc: [service],
            changing: { settings in
                (settings.requestTimeout, settings.readTimeout) = (.seconds(120), .seconds(100))
                settings.requestsOnEventLoop = false
                (settings.maxConcurrentRequests, settings.maxWaitingRequests) = (1, 2)
                changing(&settings)
            },
            routes: { router in
                router.get("/watch/:name") { request, _ in
                    let result = try? await request.body.consumeWithCancellationOnInboundClose { _ in
                        try await latch.wait()
                        return "open"
                    }
                    return result ?? "closed"
                }
            }, body)
    }

    private func waitForRequests(_ count: Int, of bench: HostBench) async throws {
        // The request for the metrics is not counted.
        let line = #"http_server_requests_in_flight{service="demo"} \#(count)"#
        try await eventually { try await bench.scrape().bodyText.contains(line) }
    }

    private func curl(_ bench: HostBench, _ path: String, _ more: String...) -> ForeignProgram {
        let url = "http://127.0.0.1:\(bench.port)\(path)"
        return ForeignProgram(["curl", "-sS", "--noproxy", "*", "--http2-prior-knowledge", url] + more)
    }

    @Test(arguments: [1, ServiceResponder.maxSmallBodyBytes - 2, DirectReply.maxBodyBytes * 4])
    func `HTTP 2 carries small and large bodies of a method`(length: Int) async throws {
        let json = "\"\(String(repeating: "x", count: length))\""
        try await run { bench async throws in
            let echo = curl(bench, "/echo", "-H", "Content-Type: application/json", "--data-binary", "@-")
            #expect(try await echo.run(input: json) == json)
            #expect(try await curl(bench, "/text/\(length)").run() == json)
            #expect(try await curl(bench, "/text/\(length)", "-I").run().contains("content-length: \(length + 2)"))
        }
    }

    @Test func `a method on HTTP 2 is cancelled at its deadline, and when its client leaves`() async throws {
        try await run { bench async throws in
            let late = try await curl(bench, "/wait", "-H", "apus-timeout-ms: 1000", "-w", "%{http_code}").run()
            #expect(late.hasSuffix("504"))
            #expect(latch.cancelled == 1)
            _ = try? await curl(bench, "/wait", "--max-time", "1").run()
            try await eventually { latch.cancelled == 2 }
        }
    }

    @Test func `methods, long responses and a route that watches the connection share it in any order`() async throws {
        let long = DirectReply.maxBodyBytes + 1
        let kinds = [("/text/1", #""x""#), ("/text/\(long)", "\"\(String(repeating: "x", count: long))\"")]
        latch.open()
        try await run { bench in
            for order in [kinds, kinds.reversed()] {
                let connection = try await bench.connect()
                try await connection.send(order.map { HostBench.text("GET", $0.0) }.joined())
                for (_, expected) in order { #expect(try await connection.response().bodyText == expected) }
                try await connection.send(HostBench.text("GET", "/watch/a"))
                #expect(try await connection.response().bodyText == "open")
                await connection.close()
            }
        }
    }

    @Test func `a method inherits the task-local values of its host`() async throws {
        try await Self.$owner.withValue("the test") {
            try await run { bench in
                let response = try await bench.get("/owner")
                #expect(response.bodyText == #""the test""#)
            }
        }
    }

    @Test func `requests wait, an excess one gets 503, and a client that disconnects frees its slot`() async throws {
        try await run { bench in
            var connections: [RawConnection] = []
            for count in 1...3 {
                connections.append(try await bench.connect())
                try await connections[count - 1].send(Self.wait)
                try await waitForRequests(count, of: bench)
            }
            let rejected = try await bench.get("/wait")
            _ = try rejected.problem(503)
            #expect(rejected.header("retry-after") == "1")
            await connections.remove(at: 1).close()
            try await waitForRequests(2, of: bench)
            #expect(latch.arrived == 1)
            latch.open()
            for connection in connections {
                #expect(try await connection.response().bodyText == #""done""#)
                await connection.close()
            }
            try await waitForRequests(0, of: bench)
            #expect(latch.arrived == 2)
        }
    }

    @Test func `a request above the rate gets 429 without waiting`() async throws {
        try await run(changing: { $0.rateLimit = RateLimiter.Configuration(permits: 1, per: .seconds(3600)) }) {
            bench in
            let connection = try await bench.connect()
            try await connection.send(Self.wait)
            try await eventually { latch.arrived == 1 }
            let response = try await bench.get("/wait")
            #expect(response.status == 429)
            await connection.close()
        }
    }

    @Test func `responses do not pile up for a client that does not read them`() async throws {
        let count = 1000
        try await run(changing: { $0.readTimeout = .milliseconds(300) }) { bench in
            let connection = try await bench.connect(reads: false)
            try await connection.send(String(repeating: HostBench.text("GET", "/text/60000"), count: count))
            try await eventually { texts.withLock { $0 } > 0 && bench.host.connections.count == 0 }
            #expect(texts.withLock { $0 } < count / 2)
            await connection.close()
        }
    }

    @Test func `a missed deadline cancels the method, and not the next request`() async throws {
        try await run(changing: { $0.requestTimeout = .seconds(1) }) { bench in
            let connection = try await bench.connect()
            try await connection.send(Self.wait + HostBench.text("GET", "/text/1"))
            #expect(try await connection.response().status == 504)
            #expect(try await connection.response().status == 200)
            #expect(latch.cancelled == 1)
            await connection.close()
        }
    }

    @Test func `the deadline ends a slow verification of the token with 504`() async throws {
        try await run(changing: { settings in
            settings.requestTimeout = .seconds(1)
            settings.authenticate = { [latch] _ in
                try await latch.wait()
                return .anonymous
            }
        }) { bench throws in
            #expect(try await bench.get("/text/1", headers: "Authorization: Bearer slow\r\n").status == 504)
        }
    }

    @Test func `a graceful stop completes a request that runs and one that waits`() async throws {
        try await run(changing: { $0.drainTimeout = .seconds(100) }) { bench in
            let connections = [try await bench.connect(), try await bench.connect()]
            for connection in connections { try await connection.send(Self.wait) }
            try await waitForRequests(2, of: bench)
            await bench.stop()
            try await eventually { (try? await bench.connect().close()) == nil }
            latch.open()
            for connection in connections {
                #expect(try await connection.response().bodyText == #""done""#)
                await connection.close()
            }
            try await bench.waitUntilEnded()
        }
    }
}
