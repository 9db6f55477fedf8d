import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// The way of an event from its commit to its handler and its stream, on PostgreSQL.
@Suite(.tags(.system), .serialized) struct EventPathTests {
    init() { Newsroom.Archive.hook.withLock { $0 = .init() } }

    @Test(arguments: [false, true]) func `two commits precede a handler`(isRemote: Bool) async throws {
        let server = try await PostgresServer(["fsync = off", "shared_preload_libraries = 'pg_stat_statements'"])
        try await server.sql("CREATE EXTENSION pg_stat_statements")
        let publisher = try await Replica.start(
            Newsroom.self, server.url(), running: isRemote ? ["reporters"] : ["reporters", "archive"])
        let subscriber =
            isRemote ? try await Replica.start(Newsroom.self, server.url(), running: ["archive"]) : publisher
        let counts = Locked<[Int]>([])
        Newsroom.Archive.hook.withLock {
            $0.run = { sql in
                let begun: Int? = try sql.queryValue(
                    "SELECT CAST(SUM(calls) AS BIGINT) FROM public.pg_stat_statements WHERE query LIKE 'BEGIN READ WRITE%'"
                )
                // One of them is the handler's own.
                counts.withLock { $0.append((begun ?? 0) - 1) }
            }
        }
        var number = 0
        // Heartbeats commit too, so the lowest count is that of the event.
        try await eventually {
            number += 1
            _ = try await publisher["reporters"].database.query(
                "SELECT CAST(public.pg_stat_statements_reset() AS TEXT)")
            try await publisher.file([number])
            try await eventually { try await subscriber.stories().count == number }
            return number > 3 && counts.withLock { $0.contains(2) }
        }
        if isRemote { try await subscriber.stop() }
        try await publisher.stop()
    }

    @Test func `the events of one key share commits, and keep their order around a failure and a duplicate`()
        async throws
    {
        let replica = try await Replica.start(Newsroom.self, PostgresServer.shared.newDatabase())
        let transactions = Locked<Set<String>>([])
        Newsroom.Archive.hook.withLock {
            $0.run = { sql in
                let id: String? = try sql.queryValue("SELECT CAST(pg_current_xact_id() AS TEXT)")
                transactions.withLock { _ = $0.insert(id ?? "") }
            }
        }
        let numbers = Array(1...250) + [-1] + Array(251...500)
        let messages = numbers.map { Message("\($0)", key: "desk") }
        try await replica["reporters"].database.transaction { sql in
            try Outbox.add(each: messages[..<100] + [messages[7]] + messages[100...], to: "filed", in: sql)
        }
        try await eventually { try await replica.stories().count >= 500 }
        #expect(try await replica.stories() == Array(1...500))
        #expect(transactions.withLock { $0.count } < 250)
        try await replica.stop()
    }

    @Test func `two replicas relay each committed event once, in the order of the commits`() async throws {
        let url = try await PostgresServer.shared.newDatabase()
        let replicas = [try await Replica.start(Newsroom.self, url), try await Replica.start(Newsroom.self, url)]
        try await replicas[0]["reporters"].database.execute("INSERT INTO counter VALUES (0)")
        await withDiscardingTaskGroup { tasks in
            for client in 0..<16 {
                tasks.addTask {
                    for round in 0..<20 {
                        try? await replicas[client % 2]["reporters"].database.transaction { sql in
                            let next: Int = try (sql.queryValue("SELECT value FROM counter") ?? 0) + 1
                            try sql.execute("UPDATE counter SET value = \(next)")
                            try sql.publish(Newsroom.filed, next, key: "desk")
                            if round % 4 == 0 { throw Problem.conflict("It is withdrawn.") }
                        }
                    }
                }
            }
        }
        try await eventually { try await replicas[0].stories().count >= 240 }
        #expect(try await replicas[0].stories() == Array(1...240))
        let stored: SQLQuery =
            "SELECT CAST(SUM(head) AS BIGINT) FROM newsroom__apus.apus_broker_heads WHERE topic = 'filed'"
        #expect(try await replicas[0]["reporters"].database.query(stored, as: Int.self) == [240])
        for replica in replicas { try await replica.stop() }
    }

    @Test func `events and streams arrive although every notification is dropped`() async throws {
        let server = try await PostgresServer(["fsync = off", "allow_system_table_mods = on"])
        try await server.sql(
            """
            ALTER FUNCTION pg_catalog.pg_notify(text, text) RENAME TO unused_notify;
            CREATE FUNCTION pg_catalog.pg_notify(text, text) RETURNS void LANGUAGE plpgsql AS 'BEGIN END'
            """)
        let publisher = try await Replica.start(Newsroom.self, server.url(), running: ["reporters", "ticker"])
        let subscriber = try await Replica.start(Newsroom.self, server.url(), running: ["archive", "ticker"])
        try await publisher.followingTicker { here in
            try await subscriber.followingTicker { there in
                for number in 1...2 {
                    try await publisher.file([number])
                    try await eventually { try await subscriber.stories() == Array(1...number) }
                    try await eventually { here().count == number && there().count == number }
                }
            }
        }
        for replica in [publisher, subscriber] { try await replica.stop() }
    }

    @Test(arguments: [false, true])
    func `transient messages reach every replica in order, and before the event that follows them`(isPooled: Bool)
        async throws
    {
        let server = try await PostgresServer(["fsync = off"])
        let pooler = isPooled ? try await PgBouncer(before: server, []) : nil
        defer { pooler?.stop() }
        let url = pooler?.url() ?? server.url()
        let replicas = [try await Replica.start(Newsroom.self, url), try await Replica.start(Newsroom.self, url)]
        let ticker = replicas[0]["ticker"]
        for replica in replicas where !isPooled {
            try await eventually { replica["ticker"].parts.streamHub?.log.notifications.areDelivered == true }
        }
        // The long one takes several notifications, which must not split its characters.
        let words = (1...300).map { "word \($0)" } + [String(repeating: "€", count: 20_000), "last"]
        try await replicas[0].followingTicker { here in
            try await replicas[1].followingTicker { there in
                try await ticker.database.transaction { try ticker.enqueue(Newsroom.Ticker.typing, words, in: $0) }
                try await eventually { here().count > words.count && there().count > words.count }
                #expect(here() == words + ["0"])
                #expect(there() == words + ["0"])
            }
        }
        let stored = try await ticker.database.query("SELECT COUNT(*) FROM apus_stream_log", as: Int.self)
        #expect(stored == [isPooled ? words.count + 1 : 1])
        for replica in replicas { try await replica.stop() }
    }
}
