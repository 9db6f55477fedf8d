import ApusMessaging
import ApusPostgres
import ApusSQL
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct OutboxTests {
    private func database(onServer: Bool) async throws -> any SQLDatabase {
        let database: any SQLDatabase =
            try await onServer
            ? PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase())) : SQLiteDatabase.inMemory()
        try await database.migrate(
            Outbox.migrations + Inbox.migrations + [SQLMigration("t", statements: ["CREATE TABLE t (n BIGINT)"])])
        return database
    }

    @Test(arguments: [false, true])
    func `what is committed leaves in order, in batches that fit, past a topic that is refused`(onServer: Bool)
        async throws
    {
        let database = try await database(onServer: onServer)
        try await Engine.embedded.with { bench in
            let messages = (0..<8).map { Message(key: "k", body: Array(repeating: 1, count: $0 < 4 ? 900_000 : 1)) }
            await expect(.invalid) {
                try await database.transaction {
                    try Outbox.add(Message("rolled back", key: "k"), to: bench.topic.name, in: $0)
                    try Outbox.add(Message(""), to: "no name", in: $0)
                }
            }
            try await database.transaction { connection in
                try Outbox.add(Message("waits"), to: "absent", in: connection)
                for message in messages { try Outbox.add(message, to: bench.topic.name, in: connection) }
            }
            try await beside(OutboxRelay(from: database, to: bench.broker, logger: .quiet).run) {
                #expect(try await bench.drain(8).map(\.message.id) == messages.map(\.id))
                try await eventually { try await Outbox.count(in: database) == 1 }
                try await bench.broker.declare(Topic("absent"))
                try await eventually { try await Outbox.count(in: database) == 0 }
            }
        }
    }

    @Test(arguments: [false, true])
    func `an inbox lets an effect happen once for each group, and not at all when it fails`(onServer: Bool) async throws
    {
        let (database, message) = (try await database(onServer: onServer), Message("m"))
        let inboxes = ["a", "b"].map { Inbox(of: ConsumerGroup($0, topic: "t"), in: database) }
        await #expect(throws: SQLError.self) {
            try await inboxes[0].once(message) { try $0.execute("INSERT INTO none VALUES (1)") }
        }
        await #expect(throws: PoisonMessage.self) { try await inboxes[0].once(Message("", id: "")) { _ in } }
        try await withThrowingDiscardingTaskGroup { tasks in
            for index in 0..<8 {
                tasks.addTask {
                    try await inboxes[index % 2].once(message) { try $0.execute("INSERT INTO t VALUES (1)") }
                }
            }
        }
        #expect(try await database.query("SELECT n FROM t").count == 2)
        #expect(try await inboxes[0].forget(olderThan: .seconds(3600)) == 0)
        #expect(try await inboxes[0].forget(olderThan: .zero) == 1)
    }
}
