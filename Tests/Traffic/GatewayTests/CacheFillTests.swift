import ApusPrimitives
import TestSupport
import Testing

@testable import ApusGateway

/// Request collapsing and stale responses.
@Suite struct CacheFillTests {
    private let clock: Locked<Int64> = Locked(1_000_000_000)
    /// The service's reply. With nil, it holds the request until `ScriptedServer.respondToLast`.
    private let reply: Locked<Reply?> = Locked(nil)

    private func run(lockTimeout: Duration = .seconds(100), _ body: (Harness, ScriptedServer) async throws -> Void)
        async throws
    {
        let server = try await ScriptedServer.start { _ in reply.withLock { $0 } ?? .silence }
        var route = GatewayRoute(.prefix("/"), to: "api", timeout: .seconds(120), maxAttempts: 1)
        route.cache = ResponseCache(maxBytes: 1 << 20, maxEntryBytes: 10, lockTimeout: lockTimeout) {
            clock.withLock { $0 }
        }
        try await Harness.run(routes: [route], servers: [server]) { settings in
            settings.eventLoopGroup = nil
            settings.threads = 2
        } _: { harness in
            try await body(harness, server)
            try await harness.expectQuiet()
        }
    }

    /// Sends a request for each set of headers, and returns when the gateway has all of them and the service the first.
    private func send(_ headers: [String], _ harness: Harness, _ server: ScriptedServer) async throws -> [RawConnection]
    {
        var clients: [RawConnection] = []
        let before = server.requests.count
        for lines in headers {
            let client = try await harness.connect()
            try await client.send("GET / HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n\(lines)\r\n")
            clients.append(client)
            try await eventually { server.requests.count > before }
        }
        try await eventually { await harness.gateway.snapshot().exchanges == headers.count }
        return clients
    }

    private func bodies(of clients: some Sequence<RawConnection>) async throws -> [String] {
        var bodies: [String] = []
        for client in clients {
            bodies.append(try await client.response().bodyText)
            await client.close()
        }
        return bodies
    }

    private static func ok(_ body: String, _ control: String = "max-age=60", _ more: String = "") -> Reply {
        .ok(body, headers: "Cache-Control: \(control)\r\n\(more)")
    }

    @Test(arguments: [false, true])
    func `concurrent misses on all threads cost one request, also if the first client leaves`(leaves: Bool) async throws
    {
        try await run { harness, server in
            let clients = try await send(Array(repeating: "", count: 8), harness, server)
            if leaves {
                await clients[0].close()
                try await eventually { await harness.gateway.snapshot().clients == 7 }
            }
            server.respondToLast(Self.ok("shared"))
            #expect(try await Set(bodies(of: clients.dropFirst(leaves ? 1 : 0))) == ["shared"])
            #expect(server.requests.count == 1)
        }
    }

    @Test(arguments: [
        ok("first", "private, max-age=60"), ok("first", "max-age=60", "Set-Cookie: a=b\r\n"), ok("first", "no-store"),
        ok("first, but too long"), ok("first", "no-cache", "ETag: \"1\"\r\n"),
    ])
    func `a response that cannot be reused is not shared, and its URL is not serialized`(first: Reply) async throws {
        try await run { harness, server in
            let clients = try await send(["", "", ""], harness, server)
            server.respondToLast(first)
            // Both requests reach the service concurrently, and so does a later one.
            try await eventually { server.requests.count == 3 }
            #expect(try await bodies(of: clients.prefix(1))[0].hasPrefix("first"))
            async let later = harness.get("/")
            try await eventually { server.requests.count == 4 }
            await server.kill()
            #expect(try await later.status == 502)
            #expect(try await bodies(of: clients.dropFirst()).allSatisfy { !$0.hasPrefix("first") })
        }
    }

    @Test func `each variant is fetched once, and credentials share nothing that is not public`() async throws {
        try await run { harness, server in
            let clients = try await send(["A: 1\r\n", "A: 1\r\n", "A: 2\r\n", "A: 2\r\n"], harness, server)
            reply.withLock { $0 = Self.ok("two", "max-age=60", "Vary: A\r\n") }
            server.respondToLast(Self.ok("one", "max-age=60", "Vary: A\r\n"))
            #expect(try await bodies(of: clients) == ["one", "one", "two", "two"])
            #expect(server.requests.count == 2)
            reply.withLock { $0 = nil }
            let users = try await send(["Authorization: a\r\n", "Authorization: b\r\n"], harness, server)
            reply.withLock { $0 = Self.ok("for b") }
            server.respondToLast(Self.ok("for a"))
            #expect(try await bodies(of: users) == ["for a", "for b"])
        }
    }

    @Test func `a request stops waiting after the lock timeout`() async throws {
        try await run(lockTimeout: .milliseconds(20)) { harness, server in
            let hanging = try await send([""], harness, server)
            reply.withLock { $0 = Self.ok("own") }
            #expect(try await harness.get("/").bodyText == "own")
            await hanging[0].close()
        }
    }

    @Test func `a stale response is served while one request revalidates it`() async throws {
        try await run { harness, server in
            reply.withLock { $0 = Self.ok("old", "s-maxage=10, stale-while-revalidate=20", "ETag: \"1\"\r\n") }
            _ = try await harness.get("/")
            reply.withLock { $0 = nil }
            clock.withLock { $0 += 15 }
            for _ in 0..<4 { #expect(try await harness.get("/").header("cache-status") == "apus; hit; ttl=-5") }
            try await eventually { server.requests.count == 2 }
            #expect(server.requests[1].header("if-none-match") == "\"1\"")
            server.respondToLast(Self.ok("new", "max-age=10, stale-while-revalidate=20"))
            try await eventually { try await harness.get("/").bodyText == "new" }
            #expect(server.requests.count == 2)
            reply.withLock { $0 = Self.ok("newest") }
            clock.withLock { $0 += 30 }
            #expect(try await harness.get("/").bodyText == "newest")
        }
    }

    @Test(arguments: [
        ("stale-if-error=20", "", Reply.status(500), 200), ("stale-if-error=20", "", .hangUp, 200),
        ("stale-if-error=5", "", .status(503), 503), ("stale-if-error=20", "", .status(404), 404),
        ("stale-if-error=20, must-revalidate", "", .status(503), 503), ("public", "", .status(503), 503),
        ("public", "Cache-Control: stale-if-error=20\r\n", .status(503), 200),
        ("stale-while-revalidate=20", "Cache-Control: no-cache\r\n", .status(503), 503),
    ])
    func `a stale response replaces an error only where that is allowed`(
        control: String, request: String, failure: Reply, status: Int
    ) async throws {
        try await run { harness, _ in
            reply.withLock { $0 = Self.ok("old", "max-age=10, \(control)") }
            _ = try await harness.get("/")
            reply.withLock { $0 = failure }
            clock.withLock { $0 += 15 }
            let response = try await harness.get("/", headers: request)
            #expect(response.status == status && (response.bodyText == "old") == (status == 200))
        }
    }
}
