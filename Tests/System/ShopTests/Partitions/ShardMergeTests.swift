import ApusPostgres
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

struct ShardMergeTests {
    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `an interrupted merge is completed, and locks out a process on the shards`(onServer: Bool) async throws {
        let directory = try TemporaryDirectory()
        var settings = ShopStart(data: directory.url.appending(path: "data"))
        settings.orderShards = 3
        if onServer { settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase()) }
        try await settings.migrate()
        let running = try await DatabaseSet(.shop, startingAt: settings.location)
        defer { running.close() }
        let shards = running.all.filter { $0.schema.name == "order" }
        for (shard, time) in zip(shards, [1, 9, 5]) {
            let id = "\(shard.shard)"
            try await shard.database.transaction { connection in
                try connection.execute(Self.insertion(of: id))
                try connection.execute("INSERT INTO order_lines VALUES (\(id), 0, 'mug', 'Mug', 1, 1, 1)")
                try connection.execute("INSERT INTO order_drafts VALUES (\(id), \(id), \([UInt8](id.utf8)))")
                try connection.execute("INSERT INTO apus_saga_clock VALUES (1, \(time))")
            }
        }

        let failing = SQLMigration("failing", group: "test") { _ in throw AppError("interrupted") }
        await #expect(throws: AppError.self) { try await shards[0].mergeShards(applying: failing) { _ in true } }
        settings.orderShards = nil
        try await expectRejection(of: settings, saying: "is incomplete")
        settings.isPartitioned = true
        try await settings.migrate()
        settings.isPartitioned = false
        #expect(try await settings.migrate())

        for shard in shards {
            await #expect(throws: SQLError.self) { try await shard.database.execute(Self.insertion(of: "late")) }
        }
        #expect(try await shards[0].database.query("SELECT time_ms FROM apus_saga_clock")[0].decode(at: 0) == 9)
        try await DataLayout.shop.backup(settings.dataSettings, to: directory.file("backup")) { _ in }
        let excerpt = try await AuditExcerpt(at: DataLocation(directory.file("backup"), from: ""))
        #expect(excerpt.orders.map(\.lineTotal) == [1, 1, 1])
        #expect(excerpt.drafts.count == 3)
    }

    @Test func `an older copy of a shard is not merged`() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var settings = ShopStart(data: directory.url)
        settings.orderShards = 2
        try await settings.migrate()
        let file = directory.url.appending(path: "order-2.db")
        let older = try Data(contentsOf: file)
        try await settings.migrate()
        try older.write(to: file)
        settings.orderShards = nil
        settings.isPartitioned = true
        try await expectRejection(of: settings, saying: "older copy")
    }

    private func expectRejection(of settings: ShopStart, saying words: String) async throws {
        let error = try await #require(throws: AppError.self) {
            try await settings.migrate()
        }
        #expect(error.description.contains(words))
    }

    private static func insertion(of id: String) -> SQLQuery {
        "INSERT INTO orders (id, user_id, status, total, currency, created_at, slot) VALUES (\(id), \(id), 'pending', 1, 'EUR', 0, 1)"
    }
}
