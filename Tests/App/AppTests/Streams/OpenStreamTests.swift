import ApusChannels
import ApusPrimitives
import ArgumentParser
import Foundation
import NIOCore
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusTesting

/// Streams whose response stays open.
struct OpenStreamTests {
    /// A client of the hub of `Academy.Board`, which stops after its first write until `gate` opens.
    private struct Follower {
        let text: Locked<String>
        let task: Task<Void, any Error>

        static func start(
            _ course: String, in app: TestApp, after id: String? = nil, gate: Signal<Void>? = nil,
            check: @escaping @Sendable () async throws -> Void = {}
        )
            async throws -> Follower
        {
            let parts = try app.harness.process(of: "board").context.parts
            let hub = try #require(parts.streamHub)
            let channels = [try DeclaredStream.channel(of: parts.streams[0].path, course, nil)]
            let page = try await hub.log.page(after: id.flatMap { Int64($0) }, of: channels)
            let first = try #require(page)
            let text = Locked("")
            let task = Task {
                let follower = StreamHub.Follower(caller: course, user: nil, channels: channels, check: check)
                try await hub.follow(follower, from: first) { chunk in
                    text.withLock { $0 += String(buffer: chunk) }
                    try await gate?.value
                }
            }
            try await eventually { text.withLock { !$0.isEmpty } }
            return Follower(text: text, task: task)
        }

        var messages: [String] { text.withLock { $0 }.streamedTexts }
    }

    @Test func `a client catches up, follows and gets heartbeats, and a slow one is disconnected`() async throws {
        try await Academy.test { app in
            let start = try await app.posts().lastEventID
            try await app.post("old", copies: 250)
            let fast = try await Follower.start("swim", in: app, after: start)
            defer { fast.task.cancel() }
            try await eventually { fast.messages.count == 250 }
            try await app.post("new")
            try await eventually { fast.messages.last == "new" }
            try await app.advance(by: .seconds(15))
            try await eventually { fast.text.withLock { $0.hasSuffix("\n:\n\n") } }

            let gate = Signal<Void>()
            let slow = try await Follower.start("run", in: app, gate: gate)
            try await app.post("flood", course: "run", copies: StreamClient.maxQueuedMessages + 100)
            try await app.post("last")
            try await eventually { fast.messages.last == "last" }
            gate.send()
            _ = await slow.task.result
            #expect(slow.messages.isEmpty && fast.messages.count == 252)
            let id = slow.text.withLock { $0 }.streamedIDs.last
            #expect(try await app.posts("run", after: id).next() == "flood")
        }
    }

    @Test func `clients share a message, and one that has stalled gets the rest after its eviction`() async throws {
        try await Academy.test { app in
            let hub = try #require(try app.harness.process(of: "board").context.parts.streamHub)
            let start = try await app.posts().lastEventID
            let texts = ["a", "b", "c"].map { String(repeating: $0, count: 3 * StreamMessages.chunkBytes) }
            for text in texts { try await app.post(text) }
            let page = try await hub.log.page(after: Int64(start), of: nil)
            let ids = try #require(page).entries.map(\.id)
            let addresses = Locked<[Int]>([])
            for _ in 1...2 {
                try await hub.messages.send([ids[0]]) { chunk in
                    let address = chunk.withUnsafeReadableBytes { Int(bitPattern: $0.baseAddress) }
                    addresses.withLock { $0.append(address) }
                }
            }
            let (once, again) = addresses.withLock { ($0.prefix(4), $0.dropFirst(4)) }
            #expect(once == again)

            let small = StreamMessages(of: hub.log)
            small.setCapacity(bytes: 1)
            let channel = try DeclaredStream.channel(
                of: app.harness.process(of: "board").context.parts.streams[0].path, "swim", nil)
            let own = try #require(page).entries.filter { $0.channel == channel }.map(\.id)
            let received = Locked("")
            try await small.send(own) { chunk in received.withLock { $0 += String(buffer: chunk) } }
            #expect(received.withLock { $0 }.streamedTexts == texts)
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a read of messages ends at the size of a page`(engine: String) async throws {
        let directory = try TemporaryDirectory()
        var variables = ["APUS_DATA": directory.file("data")]
        if engine == "postgres" { variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        let process = try await AcademyProcess.start(variables)
        let log = try #require(process.app.contexts[0].parts.streamHub).log
        let data = String(repeating: "1", count: StreamLog.maxPageBytes / 2)
        for id in 1...4 {
            try await log.database.execute("INSERT INTO apus_stream_log VALUES (\(id), \(id - 1), NULL, '', \(data))")
        }
        #expect(try await log.data(of: [1, 3, 4]).map(\.id) == [1, 3])
        try await process.stop()
        withExtendedLifetime(directory) {}
    }

    @Test func `checks run a few at a time, and not for each message`() async throws {
        try await Academy.test { app in
            _ = try await app.posts()
            let (checks, gate) = (Locked(0), Signal<Void>())
            var followers: [Follower] = []
            defer { for follower in followers { follower.task.cancel() } }
            for _ in 1...100 {
                let follower = try await Follower.start(
                    "swim", in: app,
                    check: {
                        checks.withLock { $0 += 1 }
                        try await gate.value
                    })
                followers.append(follower)
            }
            try await app.call(Academy.Board.post, Academy.Post(text: "unchecked"))
            try await app.advance(by: .zero)
            try await eventually { followers.allSatisfy { $0.messages == ["unchecked"] } }
            #expect(checks.withLock { $0 } == 0)

            try await app.advance(by: StreamHub.checkInterval)
            try await eventually { checks.withLock { $0 } >= StreamHub.maxConcurrentChecks }
            let witness = try await Follower.start("swim", in: app)
            defer { witness.task.cancel() }
            try await app.call(Academy.Board.post, Academy.Post(text: "checked", copies: 5))
            try await app.advance(by: .zero)
            try await eventually { witness.messages.count == 5 }
            #expect(checks.withLock { $0 } == StreamHub.maxConcurrentChecks)
            #expect(followers.allSatisfy { $0.messages.count == 1 })
            gate.send()
            try await eventually { followers.allSatisfy { $0.messages.count == 6 } }
            #expect(checks.withLock { $0 } == 100)
        }
    }

    @Test func `the second half of the slots is kept for callers with few streams`() async throws {
        try await Academy.test { app in
            _ = try await app.posts()
            let hub = try #require(try app.harness.process(of: "board").context.parts.streamHub)
            hub.port.withLock { $0.maxClients = 34 }
            var followers: [Follower] = []
            defer { for follower in followers { follower.task.cancel() } }
            // A follower's caller is the name of its course.
            for _ in 1...16 { followers.append(try await Follower.start("swim", in: app)) }
            #expect(hub.rejection(of: "swim") == nil)
            followers.append(try await Follower.start("run", in: app))
            #expect(hub.rejection(of: "swim")?.status == 429)
            #expect(hub.rejection(of: "run") == nil)
        }
    }

    @Test func `streams have their own limits, outlast the timeouts, and end with their token or the process`()
        async throws
    {
        let directory = try TemporaryDirectory()
        let process = try await AcademyProcess.start(["APUS_DATA": directory.file("data")])
        var clients: [RawConnection] = []
        for user in ["ada", "bob", "bob"] {
            clients.append(try await process.connect("/courses/swim/posts", as: user))
        }
        let third = "GET /times HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer bob\r\n\r\n"
        let limited = try await RawConnection.exchange(third, port: process.port, within: .seconds(60))
        #expect(limited.status == 429)
        clients.append(try await process.connect("/courses/swim/posts", as: "cy"))
        let fifth = "GET /times HTTP/1.1\r\nHost: localhost\r\n\r\n"
        let rejected = try await RawConnection.exchange(fifth, port: process.port, within: .seconds(60))
        #expect(rejected.status == 503 && rejected.bodyText.contains("too many open streams"))

        // This takes seconds, which is longer than the timeouts of the other streams.
        process.revoked.withLock { $0 = "ada" }
        try await eventually {
            try await process.post(["before"])
            return clients[0].hasEndedBody
        }
        try await process.post(["after"])
        try await eventually { clients.dropFirst().allSatisfy { $0.receivedText.streamedTexts.contains("after") } }

        await process.group.triggerGracefulShutdown()
        try await eventually { clients.allSatisfy(\.hasEndedBody) }
        for client in clients { await client.close() }
        try await process.stop()
        withExtendedLifetime(directory) {}
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `all clients get one order, across a resharding and on every replica, until they are ended`(engine: String)
        async throws
    {
        let directory = try TemporaryDirectory()
        var variables = ["APUS_DATA": directory.file("data")]
        if engine == "postgres" { variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        let first = try await AcademyProcess.start(variables)
        let users = (0..<4).map { "student/\($0)" }
        for user in users {
            let join =
                "POST /Teams/Join HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \(user)\r\n"
                + "Content-Length: 6\r\n\r\n\"swim\""
            try await eventually {
                try await RawConnection.exchange(join, port: first.port, within: .seconds(60)).status == 200
            }
        }
        let early = try await first.connect("/team", as: users[0])
        let start = early.receivedText.streamedIDs.last
        try await first.post(["0"])

        try await Academy.layout.reshard(first.data, ReshardOptions.parse(["--to", "2"])) { _ in }

        let replica = try await engine == "postgres" ? AcademyProcess.start(variables) : nil
        var clients = [early]
        for user in users.dropFirst() {
            clients.append(try await (replica ?? first).connect("/team", as: user, after: start))
        }
        try await first.post((1..<20).map { "\($0)" })
        try await eventually { clients.allSatisfy { $0.receivedText.streamedTexts.count >= 20 } }
        let order = early.receivedText.streamedTexts
        #expect(order.compactMap { Int($0) }.sorted() == Array(0..<20))
        // Another component ends them, and on PostgreSQL also another replica.
        try await first.app.contexts[0].endStreams(of: users[1])
        try await eventually { clients[1].hasEndedBody }
        #expect(clients.count(where: \.hasEndedBody) == 1)
        for client in clients {
            #expect(client.receivedText.streamedTexts == order)
            await client.close()
        }
        try await replica?.stop()
        try await first.stop()
        withExtendedLifetime(directory) {}
    }
}

/// `Academy` with its public port, which admits two requests, and four streams of each component. A token is the name of its user.
private struct AcademyProcess {
    let app: AppAssembly
    let data: DataSettings
    let group: ServiceGroup
    let running: Task<Void, any Error>
    let port: Int
    let revoked: Locked<String>

    static func start(_ variables: [String: String]) async throws -> AcademyProcess {
        let revoked = Locked("")
        var settings = try AppEnvironment(of: Academy.name, variables).runtime(for: ["board", "teams"])
        settings.host.port = 0
        settings.data.maxConnections = 6
        settings.host.authenticate = { token in revoked.withLock { $0 } == token ? .anonymous : Caller(user: token) }
        var limits = settings.host
        limits.maxConnections = 16
        limits.minConcurrentRequests = 2
        limits.maxConcurrentRequests = 2
        limits.idleTimeout = .milliseconds(500)
        limits.requestTimeout = .seconds(60)
        limits.readTimeout = .seconds(59)
        limits.drainTimeout = .seconds(600)
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(Academy.self, running: Academy.components, settings: settings, logger: logger)
        let host = try PublicPort.host(Academy.self, id: UUID().uuidString, of: app.contexts, settings: limits)
        let group = ServiceGroup(services: app.services + [app.runtime.whenReady(host)], logger: logger)
        let running = Task { try await group.run() }
        try await Deadline.within(.seconds(60)) { try await host.waitUntilReady() }
        let port = try await host.boundAddress.port
        return AcademyProcess(
            app: app, data: settings.data, group: group, running: running, port: port, revoked: revoked)
    }

    /// Returns when the stream is open. Its request has half a second, so a busy machine may need several attempts.
    func connect(_ path: String, as user: String, after id: String? = nil) async throws -> RawConnection {
        let fields = ["Authorization: Bearer \(user)", "Last-Event-ID: \(id ?? "")", "apus-timeout-ms: 500"]
        var opened: RawConnection?
        try await eventually {
            let connection = try await RawConnection.connect(port: port)
            try await connection.send(
                "GET \(path) HTTP/1.1\r\nHost: localhost\r\n\(fields.joined(separator: "\r\n"))\r\n\r\n")
            try await eventually { connection.receivedText.contains(/retry: 1000|"status"/) }
            if connection.receivedText.contains("retry: 1000") { opened = connection } else { await connection.close() }
            return opened != nil
        }
        return try #require(opened)
    }

    func post(_ texts: [String]) async throws {
        let database = app.contexts[0].database
        try await database.transaction { sql in
            for text in texts { try sql.publish(Academy.posted, Academy.Post(text: text)) }
        }
        try await eventually { try await Outbox.count(in: database) == 0 }
    }

    func stop() async throws {
        await group.triggerGracefulShutdown()
        try await running.value
        await app.runtime.close()
    }
}

extension String {
    fileprivate var streamedTexts: [String] { values(after: "data: ").map { String($0.dropFirst().dropLast()) } }
    fileprivate var streamedIDs: [String] { values(after: "id: ") }

    private func values(after name: String) -> [String] {
        let lines = utf8.split(separator: UInt8(ascii: "\n")).filter { $0.starts(with: name.utf8) }
        return lines.map { String(decoding: $0.dropFirst(name.utf8.count), as: UTF8.self) }
    }
}

extension RawConnection {
    fileprivate var hasEndedBody: Bool { receivedText.hasSuffix("\r\n0\r\n\r\n") }
}
