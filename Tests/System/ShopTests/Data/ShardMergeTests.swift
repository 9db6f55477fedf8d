import ApusPostgres
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

struct ShardMergeTests {
    /// The points at which a first start can die. Each step of a merge is one transaction.
    enum Interruption: CaseIterable {
        case none, afterFirstRetirement, duringCopy
    }

    /// A released sample has the merge without an interruption.
    private static let cases: [(Bool, Interruption)] =
        Search.isWhole
        ? [false, true].flatMap { onServer in Interruption.allCases.map { (onServer, $0) } }
        : Tier.cases([(false, .afterFirstRetirement), (false, .duringCopy)], system: [(true, .duringCopy)])

    @Test(.tags(.engines), arguments: cases)
    func `a start merges the shards, and locks out a process on them`(onServer: Bool, interruption: Interruption)
        async throws
    {
        let directory = try TemporaryDirectory()
        var settings = ShopStart(data: directory.url.appending(path: "data"))
        if onServer { settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase()) }
        try await settings.createShards(3)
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
                try Outbox.add(Message(id: id, body: []), to: "orders", in: connection)
            }
        }

        switch interruption {
        case .none: break
        case .afterFirstRetirement:
            try await shards[1].database.transaction {
                try shards[1].park(as: Residence(identity: "retired", state: .merged), $0)
            }
        case .duringCopy:
            // The rows of the second shard are copied, and then one of the third is rejected.
            try await shards[0].database.execute(Self.insertion(of: "3"))
            try await expectRejection(of: settings, saying: "uniqueViolation")
            try await shards[0].database.execute("DELETE FROM orders WHERE id = '3'")
        }
        if interruption != .none {
            await #expect(throws: AppError.self) {
                try await DataLayout.shop.backup(settings.dataSettings, to: directory.file("incomplete")) { _ in }
            }
        }
        for _ in 0..<2 { try await settings.migrate() }

        for shard in shards {
            await #expect(throws: SQLError.self) { try await shard.database.execute(Self.insertion(of: "late")) }
        }
        #expect(try await shards[0].database.query("SELECT time_ms FROM apus_saga_clock")[0].decode(at: 0) == 9)
        #expect(try await Outbox.count(in: shards[0].database) == 3)
        try await DataLayout.shop.backup(settings.dataSettings, to: directory.file("backup")) { _ in }
        let excerpt = try await AuditExcerpt(at: DataLocation(directory.file("backup"), from: ""))
        #expect(excerpt.orders.map(\.lineTotal) == [1, 1, 1])
        #expect(excerpt.drafts.count == 3)
    }

    @Test func `the files of merged shards can be deleted`() async throws {
        let directory = try TemporaryDirectory()
        let settings = ShopStart(data: directory.url.appending(path: "data"))
        try await settings.createShards(2)
        try await settings.migrate()
        for name in try FileManager.default.contentsOfDirectory(atPath: settings.data.path)
        where name.hasPrefix("order-2.db") {
            try FileManager.default.removeItem(at: settings.data.appending(path: name))
        }
        try await settings.migrate()
        try await DataLayout.shop.backup(settings.dataSettings, to: directory.file("backup")) { _ in }
    }

    @Test func `an older copy of a shard is not merged, and neither are the others without it`() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let settings = ShopStart(data: directory.url)
        try await settings.createShards(2)
        let file = directory.url.appending(path: "order-2.db")
        let older = try Data(contentsOf: file)
        try await settings.recordDatabases()
        try older.write(to: file)
        try await expectRejection(of: settings, saying: "older copy")
        try FileManager.default.removeItem(at: file)
        try await expectRejection(of: settings, saying: "has no order-2.db")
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
