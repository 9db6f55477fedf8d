import ApusPrimitives
import Foundation
import NIOCore
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// An application that publishes events, handles them in another component, and streams them with transient messages.
struct Newsroom: App {
    static let components: [any Component.Type] = [Reporters.self, Archive.self, Ticker.self]
    static let filed = Event<Int>("filed")

    struct Reporters: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE counter (value BIGINT NOT NULL)"])]

        static func build(_ app: ComponentContext) {}
    }

    /// It rejects negative numbers. Its rows have the order of its calls.
    struct Archive: Component {
        static let migrations = [
            SQLMigration("1", statements: ["CREATE TABLE stories (place BIGINT NOT NULL, number BIGINT NOT NULL)"])
        ]
        static let subscriptions: [any AnyEvent] = [filed]
        static let hook = Locked(Hook())

        /// Runs in the handler, before its write.
        struct Hook {
            var run: @Sendable (any SQLConnection) throws -> Void = { _ in }
        }

        static func build(_ app: ComponentContext) {
            app.on(filed) { number, sql in
                try hook.withLock { $0 }.run(sql)
                try sql.execute("INSERT INTO stories SELECT COUNT(*), CAST(\(number) AS BIGINT) FROM stories")
                if number < 0 { throw Problem.notFound("There is no such story.") }
            }
        }
    }

    struct Ticker: Component {
        static let migrations = StreamTables.migrations + BackgroundTables.migrations
        static let subscriptions: [any AnyEvent] = [filed]
        static let dictate = RPCMethod<[String], NoContent>("Ticker.Dictate")
        static let typing = JobKind<[String]>("typing")

        static func build(_ app: ComponentContext) {
            let ticker = app.stream("GET /ticker", of: filed, as: String.self, to: .anyone) { [.toEveryone("\($0)")] }
            app.job(typing) { words, _ in
                for word in words { try await ticker.send(.toEveryone(word)) }
                try await app.database.transaction { try $0.publish(filed, 0) }
            }
            app.expose(dictate, to: .anyone) { words in
                try await app.database.transaction { try app.enqueue(typing, words, in: $0) }
                return NoContent()
            }
        }
    }
}

extension Replica {
    func file(_ numbers: some Collection<Int> & Sendable) async throws {
        try await self["reporters"].database.transaction { sql in
            for number in numbers { try sql.publish(Newsroom.filed, number, key: "desk") }
        }
    }

    func stories() async throws -> [Int] {
        try await self["archive"].database.query("SELECT number FROM stories ORDER BY place", as: Int.self)
    }

    /// Runs `body` with a function that returns the messages of a client of the ticker.
    func followingTicker(_ body: (() -> [String]) async throws -> Void) async throws {
        let hub = try #require(self["ticker"].parts.streamHub)
        hub.port.withLock { $0.maxClients = 8 }
        let channels = [try DeclaredStream.channel(of: "/ticker", nil, nil)]
        let page = try await hub.log.page(after: nil, of: channels)
        let first = try #require(page)
        let bytes = Locked<[UInt8]>([])
        let client = Task {
            try await hub.follow(StreamHub.Follower(caller: "ada", user: nil, channels: channels) {}, from: first) {
                chunk in
                bytes.withLock { $0 += chunk.readableBytesView }
            }
        }
        defer { client.cancel() }
        try await eventually { bytes.withLock { !$0.isEmpty } }
        try await body {
            let lines = bytes.withLock { $0 }.split(separator: UInt8(ascii: "\n")).filter {
                $0.starts(with: "data: ".utf8)
            }
            return lines.map { String(decoding: $0.dropFirst("data: \"".count).dropLast(), as: UTF8.self) }
        }
    }
}
