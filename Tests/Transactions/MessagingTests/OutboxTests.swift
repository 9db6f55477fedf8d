import ApusMessaging
import ApusPostgres
import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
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

    private func enableBatches(in database: any SQLDatabase) async throws {
        try await database.migrate(Outbox.migrations + [Outbox.batchMigration])
    }

    private func rows(in database: any SQLDatabase) async throws -> Int {
        try await database.query("SELECT id FROM apus_outbox").count
    }

    @Test func `drain relays more than one batch and returns`() async throws {
        let database = try await database(onServer: false)
        let messages = (0..<2_001).map { Message("\($0)", key: "k") }
        try await database.transaction { try Outbox.add(each: messages, to: "topic", in: $0) }
        let sizes = Locked<[Int]>([])
        let relay = OutboxRelay(from: database, interval: .seconds(3_600), logger: .quiet) { batch, _ in
            sizes.withLock { $0.append(batch.count) }
        }
        try await relay.drain()
        #expect(sizes.withLock { $0 } == [2_000, 1])
        #expect(try await rows(in: database) == 0)
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]), [false, true])
    func `committed messages are relayed in order, in batches that fit, past a failing topic`(
        onServer: Bool, hasBatches: Bool
    ) async throws {
        let database = try await database(onServer: onServer)
        if hasBatches { try await enableBatches(in: database) }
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
                try Outbox.add(each: messages, to: bench.topic.name, in: connection)
            }
            try await beside(OutboxRelay(from: database, to: bench.broker, logger: .quiet).run) {
                #expect(try await bench.drain(8).map(\.message.id) == messages.map(\.id))
                try await eventually { try await Outbox.count(in: database) == 1 }
                try await bench.broker.declare(Topic("absent"))
                try await eventually { try await Outbox.count(in: database) == 0 }
            }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `after the migration a call writes one row, relayed after the older rows`(onServer: Bool) async throws {
        let database = try await database(onServer: onServer)
        let messages = (0..<1304).map { Message("\($0)", key: "k") }
        func add(_ range: Range<Int>) async throws {
            try await database.transaction { try Outbox.add(each: Array(messages[range]), to: "t", in: $0) }
        }
        try await add(0..<3)
        #expect(try await rows(in: database) == 3)
        try await enableBatches(in: database)
        for range in [3..<3, 3..<103, 103..<203, 203..<204] { try await add(range) }
        #expect(try await rows(in: database) == 6)
        try await add(204..<1304)
        #expect(try await rows(in: database) == 8)
        #expect(try await Outbox.count(in: database) == messages.count)

        let published = Locked([[Message]]())
        let relay = OutboxRelay(from: database, interval: .milliseconds(10), logger: .quiet) { batch, _ in
            published.withLock { $0.append(batch) }
        }
        try await beside(relay.run) { try await eventually { try await rows(in: database) == 0 } }
        #expect(published.withLock { $0 } == [messages])
        let error = await #expect(throws: SQLError.self) { try await database.migrate(Outbox.migrations) }
        #expect(error?.code == .unknownMigration)
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `concurrent writers and relays lose nothing and keep each key in order`(onServer: Bool) async throws {
        let database = try await database(onServer: onServer)
        try await enableBatches(in: database)
        let firsts = Locked([String: [String]]())
        let relay = OutboxRelay(from: database, interval: .milliseconds(1), logger: .quiet) { batch, _ in
            firsts.withLock { firsts in
                for message in batch where firsts[message.key ?? ""]?.contains(message.text) != true {
                    firsts[message.key ?? "", default: []].append(message.text)
                }
            }
        }
        try await beside(relay.run) {
            try await beside(relay.run) {
                try await withThrowingDiscardingTaskGroup { tasks in
                    for writer in 0..<4 {
                        tasks.addTask {
                            for number in 0..<10 {
                                let pair = (0..<2).map { Message("\(2 * number + $0)", key: "\(writer)") }
                                try await database.transaction { try Outbox.add(each: pair, to: "t", in: $0) }
                            }
                        }
                    }
                }
                try await eventually { try await Outbox.count(in: database) == 0 }
            }
        }
        #expect(firsts.withLock { Array($0.values) } == Array(repeating: (0..<20).map { "\($0)" }, count: 4))
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `an inbox passes on the new messages of a batch, once each`(onServer: Bool) async throws {
        let inbox = Inbox(of: ConsumerGroup("g", topic: "t"), in: try await database(onServer: onServer))
        let (a, b, c) = (Message("a"), Message("b"), Message("c"))
        try await inbox.once(a) { _ in }
        await #expect(throws: PoisonMessage.self) {
            try await inbox.once(each: [b]) { _, _ in throw PoisonMessage("rolled back") }
        }
        let applied = try await inbox.once(each: [c, a, b, c]) { new, _ in #expect(new == [c, b]) }
        #expect(applied == [c, b])
        #expect(try await inbox.once(each: [a, b]) { _, _ in Issue.record("nothing is new") } == [])
        #expect(try await !inbox.once(c) { _ in })
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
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
