import ApusChannels
import ApusCoordination
import ApusPrimitives
import ApusRuntime
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Streams and cancels calls over real connections to the loopback.
@Suite(.timeLimit(.minutes(5))) struct StreamedConnectionTests {
    struct Studio: App {
        static let components: [any Component.Type] = [Writer.self]
    }

    struct Prompt: Codable {
        let url: String
        let isStreamed: Bool

        func send(with client: OutboundClient) async throws {
            guard isStreamed else { return try await client.send("POST", url).check() }
            try await client.stream("POST", url) { response in for try await _ in response.lines {} }
        }
    }

    struct Writer: Component {
        static let migrations = BackgroundTables.migrations
        static let job = JobKind<Prompt>("job", timeout: .seconds(3_600))
        static let flow = Locked<WorkflowHandle<Prompt, Void>?>(nil)

        static func build(_ app: ComponentContext) {
            var patient = app.http
            patient.policy = .off
            let client = patient
            app.job(job) { prompt, _ in try await prompt.send(with: client) }
            let handle = app.workflow(
                Workflow("flow") { (prompt: Prompt, step) -> Void in
                    try await step("ask", timeout: .seconds(3_600)) { _ in try await prompt.send(with: client) }
                })
            flow.withLock { $0 = handle }
        }
    }

    private let firstLine = ScriptedServer.chunkedHead + ScriptedServer.chunk("one\n")

    /// Returns a client with one connection, so that a permit which is not released fails the next call.
    private func client() -> OutboundClient {
        let network = OutboundNetwork(resolver: NameResolver { _ in [] }, maxConnections: 1)
        let transport = OutboundTransport(resolve: network.addresses, send: network.send)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var client = DependencyValues.$fakes.withValue([OutboundTransport.dependency.key: transport]) {
            AppContext(
                ComponentEnvironment(
                    instance: .init("a"), components: [], database: nil, store: EmbeddedStore(), logger: logger)
            ).http
        }
        client.policy = .init(bulkhead: .init(maxConcurrent: 1, maxWaiting: 0))
        return client
    }

    private func expectFreePermits(of client: OutboundClient, at server: ScriptedServer) async throws {
        let number = server.requestCount
        async let _ = server.send("HTTP/1.1 204 No Content\r\n\r\n", to: number)
        #expect(try await client.send("GET", server.url).status == 204)
    }

    @Test func `each line arrives before the next is sent, and the connection is used again`() async throws {
        let (server, client) = (try await ScriptedServer(), client())
        async let _ = server.send(firstLine)
        let lines = try await client.stream("POST", server.url, json: ["prompt": "count"]) { response in
            var lines: [String] = []
            for try await line in response.lines {
                lines.append(line)
                try await server.send(ScriptedServer.chunk(line == "one" ? "two\n" : ""))
            }
            return lines
        }
        #expect(lines == ["one", "two"])
        // The pool may get the connection back just after the caller has seen the end.
        try await eventually {
            try await expectFreePermits(of: client, at: server)
            let last = server.requestCount - 1
            return try await server.connection(last) === server.connection(last - 1)
        }
    }

    @Test(arguments: ["Transfer-Encoding: chunked\r\n\r\n6\r\none\ntw\r\n", "Content-Length: 99\r\n\r\none\ntw"])
    func `a body that is cut off is an error, also at the next read`(rest: String) async throws {
        let (server, client) = (try await ScriptedServer(), client())
        async let _ = server.send("HTTP/1.1 200 OK\r\n" + rest)
        try await client.stream("GET", server.url) { response in
            #expect(try await response.lines.next() == "one")
            try await server.connection().close().get()
            for _ in 1...2 {
                let problem = await #expect(throws: Problem.self) { try await response.lines.next() }
                #expect(problem?.status == 502)
                #expect(problem?.slug == "response-incomplete")
            }
        }
        try await expectFreePermits(of: client, at: server)
    }

    @Test func `a stalled body ends, and its connection is closed`() async throws {
        let server = try await ScriptedServer()
        var client = client()
        client.idleTimeout = .milliseconds(50)
        async let _ = server.send(ScriptedServer.chunkedHead)
        try await client.stream("GET", server.url) { response in
            let problem = await #expect(throws: Problem.self) { try await response.chunks.next() }
            #expect(problem?.status == 504)
            try await server.waitForClose()
        }
    }

    @Test func `a stream holds its permit until the closure returns, which closes the connection`() async throws {
        let (server, client) = (try await ScriptedServer(), client())
        async let _ = server.send(firstLine)
        let escaped = try await client.stream("GET", server.url) { response in
            let problem = await #expect(throws: Problem.self) { try await client.send("GET", server.url) }
            #expect(problem?.status == 503)
            #expect(problem?.detail?.contains("was not sent") == false)
            return response
        }
        try await server.waitForClose()
        try await expectFreePermits(of: client, at: server)
        await #expect(throws: AppError.self) { try await escaped.lines.next() }
    }

    @Test func `a caller that does not read holds up the server`() async throws {
        let (server, client) = (try await ScriptedServer(), client())
        let chunk = ScriptedServer.chunk(String(repeating: "x", count: 1 << 16))
        let (count, sent) = (2_048, Locked(0))
        let sender = Task {
            try await server.send(ScriptedServer.chunkedHead)
            for _ in 1...count {
                try await server.send(chunk)
                sent.withLock { $0 += 1 }
            }
            try await server.send(ScriptedServer.chunk(""))
        }
        defer { sender.cancel() }
        try await client.stream("GET", server.url) { response in
            // Without back-pressure, the server would only pause at the end.
            var progress = (count: 0, at: ContinuousClock.now)
            try await eventually {
                let count = sent.withLock { $0 }
                if count > progress.count { progress = (count, .now) }
                return count > 0 && .now > progress.at + .milliseconds(200)
            }
            #expect(sent.withLock { $0 } < count / 2)
            var bytes = 0
            for try await chunk in response.chunks { bytes += chunk.count }
            #expect(bytes == count << 16)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `a cancelled call closes its connection`(isStreamed: Bool, hasHeaders: Bool) async throws {
        let (server, client) = (try await ScriptedServer(), client())
        let call = Task { try await Prompt(url: server.url, isStreamed: isStreamed).send(with: client) }
        try await server.send(hasHeaders ? firstLine : "")
        call.cancel()
        await #expect(throws: CancellationError.self) { try await call.value }
        try await server.waitForClose()
        try await expectFreePermits(of: client, at: server)
    }

    @Test(.tags(.system))
    func `cancelling a job or a workflow at either replica closes the connection of its call`() async throws {
        let url = try await PostgresServer.shared.newDatabase()
        var writers: [(context: ComponentContext, flow: WorkflowHandle<Prompt, Void>)] = []
        var replicas: [Replica] = []
        for _ in 1...2 {
            replicas.append(try await Replica.start(Studio.self, url))
            writers.append((try #require(replicas.last)["writer"], try #require(Writer.flow.withLock { $0.take() })))
        }
        let starter = writers[0]
        for (number, canceller) in writers.enumerated() {
            for (isJob, isStreamed) in [(true, true), (true, false), (false, true), (false, false)] {
                let server = try await ScriptedServer()
                let prompt = Prompt(url: server.url, isStreamed: isStreamed)
                let id = "\(number)-\(isJob)-\(isStreamed)"
                try await starter.context.database.transaction { sql in
                    if isJob { try starter.context.enqueue(Writer.job, prompt, key: id, in: sql) }
                    if !isJob { try starter.flow.start(id: id, prompt, in: sql) }
                }
                try await server.send(firstLine)
                _ = try await canceller.context.database.transaction { sql in
                    isJob
                        ? try canceller.context.cancel(Writer.job, key: id, in: sql)
                        : try canceller.flow.cancel(id: id, reason: "test", in: sql)
                }
                try await server.waitForClose()
                #expect(server.requestCount == 1)
            }
        }
        for replica in replicas { try await replica.stop() }
    }
}
