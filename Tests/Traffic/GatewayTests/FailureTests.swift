import ApusCoordination
import ApusObservability
import ApusPrimitives
import ApusResilience
import NIOCore
import TestSupport
import Testing

@testable import ApusGateway

@Suite struct FailureTests {
    /// Returns an instance on whose port nothing listens.
    private func deadInstance(_ id: String = "dead") async throws -> ServiceInstance {
        ServiceInstance(service: "api", id: id, host: "127.0.0.1", port: try await freePorts(1)[0])
    }

    private func post(_ headers: String = "", body: String = "abc") -> String {
        "POST /api HTTP/1.1\r\nHost: a\r\nContent-Length: \(body.utf8.count)\r\n\(headers)\r\n\(body)"
    }

    @Test func `any request is retried after a refused connection`() async throws {
        let server = try await ScriptedServer.start { .ok($0.bodyText) }
        let dead = try await deadInstance()
        try await Harness.run(servers: [server]) { harness in
            harness.set([dead, server.instance(of: "api")])
            for _ in 0..<30 { #expect(try await harness.ask(post()).bodyText == "abc") }
            #expect(server.requests.count == 30)
            try await harness.expectQuiet()
            let text = harness.metrics.exposition()
            #expect(text.contains("apus_gateway_ejections_total{service=\"api\"}"), "\(text)")
            #expect(text.contains("apus_gateway_retries_total{route=\"/api/*\",service=\"api\"}"))
        }
    }

    @Test func `the reply says when no instance is reachable`() async throws {
        let dead = [try await deadInstance("a"), try await deadInstance("b")]
        try await Harness.run { harness in
            harness.set(dead)
            let response = try await harness.get("/api")
            #expect(response.status == 503)
            #expect(response.isProblem)
            #expect(response.header("retry-after") == "1")
            try await harness.expectQuiet()
        }
    }

    @Test func `an interrupted request is retried only when that is safe`() async throws {
        let bad = try await ScriptedServer.start(id: "bad") { _ in .hangUp }
        let good = try await ScriptedServer.start(id: "good") { .ok($0.bodyText) }
        // Prevent ejection, so that every request has an even chance of reaching the bad instance.
        try await Harness.run(
            routes: Harness.honouringRoutes, servers: [bad, good],
            changing: { $0.ejection = OutlierConfiguration(consecutiveFailures: 1_000_000) }
        ) { harness in
            for request in [
                "GET /api HTTP/1.1\r\nHost: a\r\n\r\n", post("Idempotency-Key: k\r\n"),
                post().replacing("POST", with: "PUT"),
            ] {
                for _ in 0..<20 { #expect(try await harness.ask(request).status == 200) }
            }
            let before = bad.requests.count + good.requests.count
            var lost = 0
            for _ in 0..<40 {
                let response = try await harness.ask(post())
                #expect(response.status == 200 || response.status == 502)
                if response.status == 502 { lost += 1 }
            }
            #expect(lost > 0)
            #expect(bad.requests.count + good.requests.count == before + 40, "no request was sent twice")
            try await harness.expectQuiet()
        }
    }

    @Test func `an idempotency key allows no retry unless the route honours it`() async throws {
        let servers = [
            try await ScriptedServer.start(id: "one") { _ in .hangUp },
            try await ScriptedServer.start(id: "two") { _ in .hangUp },
        ]
        let keyed = post("Idempotency-Key: k\r\n")
        let requests = [keyed, keyed.replacing("POST", with: "PATCH")]
        for (routes, sent) in [([GatewayRoute(.prefix("/api"), to: "api")], 1), (Harness.honouringRoutes, 2)] {
            try await Harness.run(routes: routes) { harness in
                harness.set(servers.map { $0.instance(of: "api") })
                for request in requests {
                    let before = servers.reduce(0) { $0 + $1.requests.count }
                    let response = try await harness.ask(request)
                    #expect(response.status == 502)
                    #expect(servers.reduce(0) { $0 + $1.requests.count } == before + sent)
                }
            }
        }
        for server in servers { await server.kill() }
    }

    @Test func theBodyIsSentAgainWhole() async throws {
        let bad = try await ScriptedServer.start(id: "bad") { _ in .hangUp }
        let good = try await ScriptedServer.start(id: "good") { .ok("\($0.body.count)") }
        try await Harness.run(
            routes: Harness.honouringRoutes, servers: [bad, good],
            changing: { $0.ejection = OutlierConfiguration(consecutiveFailures: 1_000_000) }
        ) { harness in
            let small = String(repeating: "a", count: 60_000)
            let large = String(repeating: "a", count: 500_000)
            for _ in 0..<20 {
                let response = try await harness.ask(post("Idempotency-Key: k\r\n", body: small))
                #expect(response.bodyText == "60000")
            }
            // A body that is larger than the replay buffer cannot be resent.
            var lost = 0
            for _ in 0..<20 {
                let response = try await harness.ask(post("Idempotency-Key: k\r\n", body: large))
                #expect(response.status == 502 || response.bodyText == "500000")
                if response.status == 502 { lost += 1 }
            }
            #expect(lost > 0)
            try await harness.expectQuiet()
        }
    }

    @Test func `a pooled connection that the service closed causes no error`() async throws {
        // Takes one request on each connection, and hangs up on the second.
        let server = try await ScriptedServer.start { $0.number == 0 ? .ok("x") : .hangUp }
        try await Harness.run(
            routes: [GatewayRoute(.prefix("/api"), to: "api", maxAttempts: 2)], servers: [server]
        ) { harness in
            for _ in 0..<20 { #expect(try await harness.get("/api").status == 200) }
            #expect(server.accepted >= 20)
            try await harness.expectQuiet()
        }
    }

    @Test func `a safe request is retried when an instance is unavailable`() async throws {
        let full = try await ScriptedServer.start(id: "full") { _ in .status(503, headers: "retry-after: 7\r\n") }
        let good = try await ScriptedServer.start(id: "good") { _ in .ok("x") }
        try await Harness.run(
            servers: [full, good], changing: { $0.ejection = OutlierConfiguration(consecutiveFailures: 1_000_000) }
        ) { harness in
            for _ in 0..<20 { #expect(try await harness.get("/api").status == 200) }
            harness.set([full.instance(of: "api")])
            try await eventually { try await harness.get("/api").status == 503 }
            let response = try await harness.get("/api")
            #expect(response.header("retry-after") == "7", "the service's own answer")
            try await harness.expectQuiet()
        }
    }

    @Test(arguments: [
        "nonsense\r\n\r\n", "HTTP/2 200\r\n\r\n", "HTTP/1.1 1000 X\r\n\r\n",
        "HTTP/1.1 200 OK\nContent-Length: 1\nTransfer-Encoding: chunked\n\n0\n\n",
        "HTTP/1.1 200 OK\nContent-Length : 0\n\n", "HTTP/1.1 200 OK\nTransfer-Encoding:\n chunked\n\n0\n\n",
        "HTTP/1.1 200 OK\nTransfer-Encoding: \u{0B}chunked\n\n0\n\n", "HTTP/1.1 200 OK\nX: a\rContent-Length: 0\n\n",
        "HTTP/1.1 200 OK\nX: \(String(repeating: "a", count: 70_000))",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\na",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n", "HTTP/1.1 101 Switching\r\n\r\n",
        "HTTP/1.1 200 OK\r\nX: \(String(repeating: "a", count: 70_000))\r\n\r\n",
        String(repeating: "HTTP/1.1 103 Early Hints\r\n\r\n", count: 17) + "HTTP/1.1 204 No Content\r\n\r\n",
        "HTTP/1.1 200 OK\r\nBad Name: 1\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
    ])
    func `an invalid response from a service gives 502`(answer: String) async throws {
        let server = try await EarlyServer.start(answer)
        try await Harness.run { harness in
            harness.set([ServiceInstance(service: "api", id: "one", host: "127.0.0.1", port: server.port)])
            let response = try await harness.get("/api")
            #expect(response.status == 502)
            #expect(response.isProblem)
            try await harness.expectQuiet()
        }
        await server.stop()
    }

    @Test(arguments: [
        "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\nnonsense\r\n",
    ])
    func `a truncated response never looks complete`(answer: String) async throws {
        let server = try await EarlyServer.start(answer, closes: true)
        try await Harness.run { harness in
            harness.set([ServiceInstance(service: "api", id: "one", host: "127.0.0.1", port: server.port)])
            for version in ["1.1", "1.0"] {
                let connection = try await harness.connect()
                try await connection.send("GET /api HTTP/\(version)\r\nHost: a\r\n\r\n")
                try await connection.waitUntilClosed()
                let text = connection.receivedText
                #expect(!text.contains("\r\n0\r\n"))
                if version == "1.1" {
                    await #expect(throws: (any Error).self) { try await connection.response() }
                }
                await connection.close()
            }
            try await harness.expectQuiet()
        }
        await server.stop()
    }

    @Test func `bytes after a response are not mistaken for the next one`() async throws {
        let server = try await ScriptedServer.start { request in
            .raw("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nxHTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil")
        }
        try await Harness.run(servers: [server]) { harness in
            let connection = try await harness.connect()
            for _ in 0..<10 {
                try await connection.send("GET /api HTTP/1.1\r\nHost: a\r\n\r\n")
                #expect(try await connection.response().bodyText == "x")
            }
            #expect(server.accepted == 10)
            await connection.close()
            try await harness.expectQuiet()
        }
    }

    @Test func theDeadlineEndsTheWait() async throws {
        let server = try await ScriptedServer.start { _ in .silence }
        try await Harness.run(
            routes: [GatewayRoute(.prefix("/api"), to: "api", timeout: .milliseconds(80))], servers: [server]
        ) { harness in
            let response = try await harness.get("/api")
            #expect(response.status == 504)
            #expect(response.isProblem)
            try await harness.expectQuiet()
            // A connection that was still being opened at the deadline may be pooled.
            let unused = await harness.gateway.snapshot().idleUpstreams
            try await eventually { server.openConnections == unused }
        }
        let silentServer = try await ScriptedServer.start { _ in .silence }
        try await Harness.run(servers: [silentServer]) { harness in
            let response = try await harness.get("/api", headers: "apus-timeout-ms: 50\r\n")
            #expect(response.status == 504)
            #expect(!harness.metrics.exposition().contains("ejections"))
            try await harness.expectQuiet()
        }
    }

    @Test func `a stalled response is aborted`() async throws {
        let server = try await EarlyServer.start("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc")
        try await Harness.run(changing: { $0.stallTimeout = .milliseconds(80) }) { harness in
            harness.set([ServiceInstance(service: "api", id: "one", host: "127.0.0.1", port: server.port)])
            let connection = try await harness.connect()
            try await connection.send("GET /api HTTP/1.1\r\nHost: a\r\n\r\n")
            try await connection.waitUntilClosed()
            #expect(connection.receivedText.hasSuffix("abc"))
            await connection.close()
            try await harness.expectQuiet()
        }
        await server.stop()
    }

    @Test func `an injected delay keeps the time that earlier filters were given`() async throws {
        try await Harness.run { harness in
            await harness.gateway.serving.withLock { $0[0] }.perform { worker in
                let peer = Peer(GatewayListener(name: "test", port: 0))
                let request = Request(from: peer, to: DetachedRequest(), isHTTP2: false, worker: worker, at: .now())
                request.filterDelay = .seconds(5)
                let due = request.due
                _ = DelayFilter(delay: .seconds(2), share: 1).inspect(request)
                #expect(request.due == due + .seconds(2))
                for observer in exchange(&request.observers, with: []) {
                    observer.finished(status: 0, isComplete: false)
                }
            }
        }
    }

    @Test func `a client that disconnects cancels its request`() async throws {
        let server = try await ScriptedServer.start { _ in .silence }
        try await Harness.run(servers: [server]) { harness in
            let connection = try await harness.connect()
            try await connection.send("GET /api HTTP/1.1\r\nHost: a\r\n\r\n")
            try await eventually { server.requests.count == 1 }
            await connection.close()
            try await eventually { server.openConnections == 0 }
            try await harness.expectQuiet()
            #expect(harness.metrics.exposition().contains("status=\"499\""))
        }
    }

    @Test func anInstanceKilledUnderLoadCostsNoSafeRequest() async throws {
        let servers = try await ["a", "b", "c"].asyncMap { id in
            try await ScriptedServer.start(id: id, port: freePorts(1)[0]) { .ok($0.path) }
        }
        try await Harness.run(servers: servers) { harness in
            let answered = Locked(0)
            try await withThrowingTaskGroup { group in
                for client in 0..<16 {
                    group.addTask {
                        let connection = try await harness.connect()
                        for number in 0..<200 {
                            let request = number % 3 == 0 ? "PUT" : "GET"
                            try await connection.send(
                                "\(request) /api/\(client)/\(number) HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
                            let response = try await connection.response()
                            #expect(response.status == 200)
                            #expect(response.bodyText == "/api/\(client)/\(number)")
                            answered.withLock { $0 += 1 }
                        }
                        await connection.close()
                    }
                }
                group.addTask {
                    try await eventually { answered.withLock { $0 } > 800 }
                    await servers[0].kill()
                    try await eventually { answered.withLock { $0 } > 1600 }
                    let again = try await ScriptedServer.start(id: "a", port: servers[0].port) { .ok($0.path) }
                    try await eventually { answered.withLock { $0 } > 2400 }
                    await again.kill()
                }
                try await group.waitForAll()
            }
            #expect(answered.withLock { $0 } == 3200)
            try await harness.expectQuiet()
        }
    }

    @Test func `a timeout under a client's short deadline does not count against the instance`() async throws {
        let one = try await ScriptedServer.start(id: "one") { _ in .status(504) }
        let other = try await ScriptedServer.start(id: "other") { _ in .status(504) }
        try await Harness.run(servers: [one, other]) { harness in
            for _ in 0..<30 {
                let response = try await harness.get("/api", headers: "apus-timeout-ms: 50\r\n")
                #expect(response.status == 504)
            }
            #expect(!harness.metrics.exposition().contains("ejections"))
            try await harness.expectQuiet()
        }
    }

    @Test(arguments: [500, 503])
    func `the failure of a dependency does not count against the instance`(status: Int) async throws {
        var servers: [ScriptedServer] = []
        for id in ["one", "other"] {
            servers.append(
                try await ScriptedServer.start(id: id) { _ in
                    .status(status, headers: "Apus-Failed-Service: inventory\r\n")
                })
        }
        try await Harness.run(servers: servers) { [servers] harness in
            for _ in 0..<30 {
                let response = try await harness.get("/api")
                #expect(response.status == status)
                #expect(response.headers.contains { $0.name.lowercased() == "apus-failed-service" })
            }
            #expect(servers.map(\.requests.count).reduce(0, +) == 30)
            #expect(!harness.metrics.exposition().contains("ejections"))
            try await harness.expectQuiet()
        }
    }

    /// A shared dependency may slow all instances down, so only unreachable ones are ejected beyond the maximum share.
    @Test func deadlinesEjectNoMoreThanAShareOfTheInstances() async throws {
        var servers: [ScriptedServer] = []
        for id in ["a", "b", "c", "d", "e"] { servers.append(try await ScriptedServer.start(id: id) { _ in .silence }) }
        try await Harness.run(
            routes: [GatewayRoute(.prefix("/api"), to: "api", timeout: .milliseconds(20))], servers: servers,
            changing: {
                $0.ejection = OutlierConfiguration(baseEjection: .seconds(300), maxEjection: .seconds(300))
            }
        ) { harness in
            for _ in 0..<60 {
                let response = try await harness.get("/api")
                #expect(response.status == 504)
            }
            #expect(harness.metrics.exposition().contains("apus_gateway_ejections_total{service=\"api\"} 2\n"))
            try await harness.expectQuiet()
        }
    }
}
