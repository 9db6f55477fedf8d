import ApusApp
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove, .heavy)) struct PartitionOperationsTests {
        @Test(.timeLimit(.minutes(5)))
        func `a resharded shop is audited, backed up and moved under load, and restored`() async throws {
            let shop = try await LiveShop()
            let directory = try TemporaryDirectory()
            let backup = directory.file("backup")
            let second = try await PostgresServer.shared.newDatabase()
            try await shop.start()
            try await shop.underLoad(of: 6, seed: Search.seed(0x50)) { record, _ in
                try await record.waitForResponses(20)
                async let resharding: Void = Self.reshard(shop, ["--add", second])
                try await eventually(within: .seconds(60)) { try await Self.partitions(in: shop.data) == [1, 2] }
                async let audit: Void = LiveShop.expect(0, "The shop is running", "audit", "--data", shop.data)
                try await LiveShop.expect(0, "verified", "backup", "--data", shop.data, "--to", backup)
                _ = try await (resharding, audit)
                try await LiveShop.expect(0, "Partition 2 stays", "move", "--from", shop.data, "--to", second)
                try await record.waitForResponses(20)
            }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await LiveShop.expect(0, "Orders by partition", "audit", "--data", shop.data)

            try await PostgresServer.shared.sql("DROP SCHEMA shop_partitions_p2 CASCADE", at: second)
            var saved = try await AuditExcerpt(at: DataLocation(backup, from: ""))
            let ids = Set(saved.orders.map(\.id))
            saved.leaveOutOpenOrders()
            #expect(saved.discrepancies() == [])

            let copy = try await LiveShop()
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", copy.data)
            try await copy.start()
            try await Self.reshard(copy, [])
            #expect(try await copy.stop() == 0, "\(copy.log)")
            var restored = try await AuditExcerpt(at: DataLocation(copy.data, from: ""))
            #expect(!ids.isEmpty && ids.isSubset(of: restored.orders.map(\.id)))
            restored.leaveOutOpenOrders()
            #expect(restored.discrepancies() == [])
            try await Self.plantBreaches(in: copy.data)
        }

        private static func reshard(_ shop: LiveShop, _ flags: [String]) async throws {
            let result = try await shop.command(["reshard"] + flags)
            try #require(result.status == 0, "\(result.output)\n\(shop.log)")
        }

        private static func partitions(in data: String) async throws -> [Int] {
            try await DataLayout.shop.withStoredDatabases(DataSettings(directory: URL(filePath: data))) {
                $1.partitions
            }
        }

        private static func plantBreaches(in data: String) async throws {
            let breaches: [(file: String, statement: SQLQuery)] = [
                ("cart.db", "INSERT INTO carts (user_id, version) VALUES ('stray', 1)"),
                ("cart-p2.db", "INSERT INTO carts (user_id, version) VALUES ('stray', 1)"),
                ("inventory-p2.db", "UPDATE products SET initial = initial + 1, available = available + 1"),
                (
                    "partitions.db",
                    "DELETE FROM apus_partition_slots WHERE slot = \(PartitionRoute.slot(of: "stray") ^ 1)"
                ),
                (
                    "partitions-p2.db",
                    "DELETE FROM apus_partition_slots WHERE slot = \(PartitionRoute.slot(of: "stray") ^ 1)"
                ),
            ]
            for breach in breaches {
                let file = try SQLiteDatabase(path: "\(data)/\(breach.file)")
                defer { file.close() }
                try await file.execute(breach.statement)
            }
            let audit = try await LiveShop.run(["audit", "--data", data])
            #expect(audit.status == 1)
            for words in ["cart stray: is in partition", "initial stock is", "is in no partition"] {
                #expect(audit.output.contains(words), "\(audit.output)")
            }
        }
    }
}
