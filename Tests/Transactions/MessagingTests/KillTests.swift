import ApusMessaging
import ApusPostgres
import ApusPrimitives
import ApusRabbitMQ
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .heavy), .serialized) struct KillTests {
    /// From an outbox in PostgreSQL to an inbox in SQLite, by two publishers and two consumers.
    @Test(arguments: ([.remote, .rabbitMQ] + Engine.clustered).prefix(Search.count(1, of: .max)))
    func `whichever process is killed, each message takes effect once, in key order`(engine: Engine) async throws {
        let (kills, total) =
            engine == .rabbitCluster ? (10, 4000) : (Search.count(5, of: 100), Search.count(500, of: 100_000))
        let (folder, url) = try await (TemporaryDirectory(), PostgresServer.shared.newDatabase())
        let (source, target) = try await (
            PostgresDatabase(PostgresAddress(url)), SQLiteDatabase(path: folder.file("effects.db"))
        )
        defer { source.close() }
        defer { target.close() }
        try await prepare(source, target)

        let (rabbit, port) = try await (engine == .rabbitMQ ? RabbitServer.shared() : nil, freePorts(1)[0])
        let cluster = try await engine == .rabbitCluster ? RabbitCluster.shared() : nil
        let amqp = rabbit?.url ?? cluster?.url
        let roles =
            [("broker", folder.file("log"))]
            + Array(repeating: [("publisher", url), ("consumer", folder.file("effects.db"))], count: 2).joined()
        func start(_ index: Int) throws -> BackgroundProgram? {
            if index == 0, amqp != nil { return nil }
            return try BackgroundProgram([
                BuiltProgram.url("message-worker").path, roles[index].0, amqp ?? "\(port)", roles[index].1,
            ])
        }
        var processes = [try start(0)]
        let broker: any MessageBroker = try amqp.map { try RabbitMQBroker(url: $0) } ?? RemoteBroker(port: port)
        try await eventually { (try? await broker.declare(Topic("effects"))) != nil }
        processes += try (1..<roles.count).map(start)
        func wait(for count: Int) async throws {
            try await eventually(within: .seconds(240)) {
                for process in processes.compactMap(\.self) { try #require(process.isRunning, "\(process.output)") }
                return try await target.query("SELECT COALESCE(MAX(rowid), 0) FROM effects")[0].decode(at: 0) >= count
            }
        }

        var random = SeededRandom(seed: Search.seed(1))
        for kill in 0..<kills {
            let (share, victim) = (total / kills, (kill + 3) % roles.count)
            try await source.execute("UPDATE progress SET goal = \((kill + 1) * share)")
            try await wait(for: kill * share + Int.random(in: 1...share / 4, using: &random))
            if victim == 0, let rabbit {
                try await rabbit.kill()
                try await rabbit.start()
            }
            if victim == 0 { try await cluster?.loseNode() }
            try await processes[victim]?.end(SIGKILL)
            processes[victim] = try start(victim)
        }
        try await wait(for: total)
        try await eventually { try await Outbox.count(in: source) == 0 }
        try await eventually { (try? await broker.status(of: ConsumerGroup("books", topic: "effects")).lag) == 0 }
        let row = try await target.query(
            "SELECT COUNT(*), COUNT(DISTINCT number), MAX(number), SUM(follows) FROM effects")[0]
        let counts = try (0..<4).map { try row.decode(at: $0, as: Int.self) }
        #expect(counts == [total, total, total - 1, total - 100])
        for process in processes { try await process?.end(SIGKILL) }
    }

    private func prepare(_ source: any SQLDatabase, _ target: any SQLDatabase) async throws {
        let progress: [SQLQuery] = [
            "CREATE TABLE progress (made BIGINT, goal BIGINT)", "INSERT INTO progress VALUES (0, 0)",
        ]
        let effects: [SQLQuery] = [
            "CREATE TABLE effects (number BIGINT, follows BIGINT)", "CREATE INDEX numbers ON effects (number)",
        ]
        try await source.migrate(Outbox.migrations + [SQLMigration("progress", statements: progress)])
        try await target.migrate(Inbox.migrations + [SQLMigration("effects", statements: effects)])
    }
}
