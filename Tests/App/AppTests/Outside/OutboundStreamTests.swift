import ApusPrimitives
import ApusTesting
import TestSupport
import TestTiers
import Testing

/// Streams the responses of fakes.
struct OutboundStreamTests {
    struct Chat: App {
        static let components: [any Component.Type] = [Assistant.self]
    }

    struct Delta: Codable {
        let text: String
    }

    /// Its job stores each token, and the error that ends an attempt.
    struct Assistant: Component {
        static let migrations =
            BackgroundTables.migrations
            + [SQLMigration("1", statements: ["CREATE TABLE tokens (number INTEGER, text TEXT)"])]
        static let reply = JobKind<String>("reply", timeout: .seconds(7_200))
        static let ask = RPCMethod<String, Bool>("Assistant.Ask", .idempotent)
        static let stop = RPCMethod<String, Bool>("Assistant.Stop")
        static let url = "https://model.invalid/answers"

        static func build(_ app: ComponentContext) {
            @Sendable func store(_ text: String) async throws {
                try await app.database.execute("INSERT INTO tokens SELECT COUNT(*), \(text) FROM tokens")
            }
            app.job(reply) { format, _ in
                do {
                    if format == "whole" {
                        return try await store(String(decoding: app.http.send("GET", url).body, as: UTF8.self))
                    }
                    try await app.http.stream("GET", url) { response in
                        switch format {
                        case "events": for try await event in response.events { try await store(event.data) }
                        case "json":
                            for try await delta in response.jsonLines(of: Delta.self) { try await store(delta.text) }
                        default: try await store("\(response.status) \(response.collect().body.count)")
                        }
                    }
                    try await store("end")
                } catch let problem as Problem {
                    try await store("\(problem.status) \(problem.slug ?? "")")
                }
            }
            app.expose(ask, to: .anyone) { format in
                try await app.database.transaction {
                    try app.enqueue(reply, format, key: format, ifExists: .keep, in: $0)
                }
            }
            app.expose(stop, to: .anyone) { format in
                try await app.database.transaction { try app.cancel(reply, key: format, in: $0) }
            }
        }
    }

    private let attempts = Locked(0)

    /// Returns a fake that gives each response once, and then repeats the last one.
    private func model(_ responses: OutboundResponse...) -> Fake {
        .http { [attempts] _ in responses[min(attempts.withLock { exchange(&$0, with: $0 + 1) }, responses.count - 1)] }
    }

    private func tokens(in app: TestApp) async throws -> [String] {
        try await app.database(of: Assistant.self).query("SELECT text FROM tokens ORDER BY number", as: String.self)
    }

    private func expect(_ format: String, from fake: Fake, toStore expected: [String]) async throws {
        try await Chat.test(faking: [fake]) { app in
            _ = try await app.call(Assistant.ask, format)
            try await app.advance(by: .seconds(7_000))
            let stored = try await tokens(in: app)
            #expect(stored == expected)
        }
    }

    @Test func `a fake's events arrive over the test's time, beyond the limits of a plain call`() async throws {
        let pause = OutboundChunk.pause(.seconds(50))
        let fake = model(OutboundResponse(chunks: [.event("a"), pause, .event("b\nc", type: "delta"), pause]))
        try await Chat.test(faking: [fake]) { app in
            _ = try await app.call(Assistant.ask, "events")
            for (seconds, expected) in [(49, ["a"]), (2, ["a", "b\nc"]), (50, ["a", "b\nc", "end"])] {
                try await app.advance(by: .seconds(seconds))
                let stored = try await tokens(in: app)
                #expect(stored == expected)
            }
        }
    }

    @Test func `a fake without chunks serves a stream, after the retries of a plain call`() async throws {
        let body = Array("{\"text\":\"a\"}\n \n{\"text\":\"b\"}".utf8)
        let fake = model(OutboundResponse(status: 503), OutboundResponse(status: 429), OutboundResponse(body: body))
        try await expect("json", from: fake, toStore: ["a", "b", "end"])
        #expect(attempts.withLock { $0 } == 3)
    }

    @Test func `a plain call waits for all chunks, and retries a broken body`() async throws {
        let broken = OutboundResponse(chunks: [.text("x"), .disconnect])
        let whole = OutboundResponse(chunks: [.text("a"), .pause(.seconds(1)), .text("b")])
        try await expect("whole", from: model(broken, whole), toStore: ["ab"])
    }

    @Test(arguments: [
        (OutboundChunk.disconnect, "502 response-incomplete"), (.text("data: b\n"), "502 response-incomplete"),
        (.pause(.seconds(61)), "504 response-incomplete"),
    ])
    func `a body that breaks or stalls is an error, and is not retried`(last: OutboundChunk, error: String) async throws
    {
        try await expect("events", from: model(OutboundResponse(chunks: [.event("a"), last])), toStore: ["a", error])
        #expect(attempts.withLock { $0 } == 1)
    }

    @Test func `comments keep a stream open for an hour at most`() async throws {
        let wait: [OutboundChunk] = [.pause(.seconds(59)), .text(": ping\n\n")]
        let chunks = Array(repeating: wait, count: 61).joined() + [.event("a")] + wait + [.event("b")]
        try await expect(
            "events", from: model(OutboundResponse(chunks: chunks)), toStore: ["a", "504 response-incomplete"])
    }

    @Test(arguments: [("events", ["502 "]), ("json", ["502 "]), ("collect", ["401 3", "end"])])
    func `the body of an error can be read, but not as events or values`(format: String, stored: [String]) async throws
    {
        try await expect(format, from: model(OutboundResponse(status: 401, body: [10, 10, 10])), toStore: stored)
    }

    @Test func `cancelling the job ends its stream without any time passing`() async throws {
        let fake = model(OutboundResponse(chunks: [.event("a"), .pause(.seconds(5)), .event("b")]))
        try await Chat.test(faking: [fake]) { app in
            _ = try await app.call(Assistant.ask, "events")
            try await app.advance(by: .seconds(1))
            #expect(try await app.call(Assistant.stop, "events"))
            let claimed: SQLQuery = "SELECT id FROM apus_workflows WHERE owner IS NOT NULL"
            try await eventually {
                try await app.advance(by: .zero)
                return try await app.database(of: Assistant.self).query(claimed).isEmpty
            }
            try await app.advance(by: .seconds(60))
            let stored = try await tokens(in: app)
            #expect(stored == ["a"])
        }
    }

    @Test(.tags(.prove), .enabled(if: ExplorationOptions.isSupported))
    func `an exploration streams the chunks of a fake, and breaks the body`() async throws {
        var options = ExplorationOptions(combinations: 0)
        options.fakes = [.http { _ in OutboundResponse(chunks: [.event("a"), .pause(.seconds(1)), .event("b")]) }]
        @Sendable func explore(_ options: ExplorationOptions) async throws {
            try await Chat.explore(options) { app in
                _ = try await app.call(Assistant.ask, "events")
            } check: { app in
                let rows = try await app.query(Assistant.self, "SELECT text FROM tokens ORDER BY number")
                let stored = try rows.map { try $0.decode("text", as: String.self) }
                guard stored.suffix(3) == ["a", "b", "end"] else { throw AppError("stored \(stored)") }
            }
        }
        options.faults = []
        try await explore(options)
        options.faults = [.lostResponse]
        let failure = await #expect(throws: ExplorationFailure.self) { try await explore(options) }
        #expect(failure?.reason.contains(#"["a", "502 response-incomplete"]"#) == true, "\(failure as Any)")
    }
}
