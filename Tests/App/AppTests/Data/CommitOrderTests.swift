import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Checks the guarantees that depend on the order of commits, while other transactions overtake a slow one.
struct CommitOrderTests {
    private static let event = Event<String>("noted")

    @Test(.tags(.system)) func `the events of a key are published in the order of their commits`() async throws {
        try await withOutbox { database in
            let slow = try await SlowTransaction.start(in: database) { try $0.publish(Self.event, "slow", key: "ada") }
            try await database.transaction { try $0.publish(Self.event, "fast", key: "ada") }
            try await slow.finish()
            #expect(try await relay(database) == ["fast", "slow"])
        }
    }

    @Test(.tags(.system)) func `a slow transaction publishes nothing that a savepoint has undone`() async throws {
        try await withOutbox { database in
            let slow = try await SlowTransaction.start(in: database) { sql in
                try sql.publish(Self.event, "kept", key: "ada")
                _ = try (sql as? any SQLSavepoints)?.inSavepoint {
                    try sql.publish(Self.event, "undone", key: "ada")
                    throw CancellationError()
                }
            }
            try await slow.finish()
            #expect(try await relay(database) == ["kept"])
        }
    }

    @Test(.tags(.system)) func `a slow transaction cannot commit while a backup takes its snapshots`() async throws {
        let fixture = try await DataFixture([DatabaseSchema("first"), DatabaseSchema("second")], onServer: true)
        let data = try await AppData(
            fixture.layout, settings: fixture.settings, opening: ["first", "second"], logger: Logger(label: "test"))
        let first = try #require(data.databases[0].current)
        let second = try #require(data.databases[1].current)
        let slow = try await SlowTransaction.start(in: second.database) {
            try $0.execute("INSERT INTO notes VALUES ('a')")
        }
        // As in `withSnapshots`, one connection takes the turns of all schemas.
        try await HeldTransaction.write(to: first) { backup in
            _ = try await backup.query("SELECT 1 FROM pg_advisory_xact_lock(\(second.writeLockKey))")
            slow.release()
            let waiters: SQLQuery = """
                SELECT 1 FROM pg_locks JOIN pg_database ON pg_database.oid = database
                WHERE datname = current_database() AND locktype = 'advisory' AND NOT granted
                """
            try await eventually { try await !backup.query(waiters).isEmpty }
            #expect(try await backup.query("SELECT 1 FROM \(raw: second.namespace).notes").isEmpty)
        }
        try await slow.finish()
        #expect(try await second.database.query("SELECT note FROM notes").count == 1)
        await data.close()
    }

    @Test func `the work that a body leaves for the end runs after its transaction`() async throws {
        try await DataFixture([DatabaseSchema("notes")], onServer: false).run { database in
            let events = Locked<[String]>([])
            for fails in [false, true] {
                try? await database.transaction { _ in
                    TransactionEnd.perform { events.withLock { $0.append("end") } }
                    events.withLock { $0.append("body") }
                    if fails { throw CancellationError() }
                }
            }
            #expect(events.withLock { $0 } == ["body", "end", "body", "end"])
        }
    }

    private func withOutbox(_ body: (ComponentDatabase) async throws -> Void) async throws {
        try await DataFixture([DatabaseSchema("notes", migrations: Outbox.migrations)], onServer: true).run(body)
    }

    private func relay(_ database: ComponentDatabase) async throws -> [String] {
        let published = Locked<[Message]>([])
        try await OutboxRelay(from: database, interval: .seconds(1), logger: Logger(label: "test")) { messages, _ in
            published.withLock { $0 += messages }
        }.drain()
        return try published.withLock { $0 }.map { try Self.event.payload(of: $0) }
    }
}
