import ApusApp
import ApusPrimitives
import ApusSQL
import ApusSecurity
import AsyncHTTPClient
import Foundation
import Logging
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove)) struct OrderShardsTests {
        @Test(.timeLimit(.minutes(5)))
        func `a shop of the first release turns to shards, keeps its orders, and is backed up and moved`() async throws
        {
            let (shop, directory) = (try await LiveShop(), try TemporaryDirectory())
            try await LiveShop.unpackFirstRelease(to: shop.data)
            var settings = ShopStart(data: URL(filePath: shop.data), orderShards: 3)
            try await settings.migrate()
            // Insert an order as an instance would that still runs without shards.
            let first = try await StoredDatabase(ShopPart.order.schema, of: .shop, at: settings.location)
            let stray = Order(
                id: "1", userID: Identifiers.next(at: .system), status: .pending, reason: nil, total: 0,
                currency: "EUR",
                lines: [], createdAt: 0)
            await #expect(throws: SQLError.self) {
                try await first.database.transaction { try OrderStore.insert(stray, attempt: nil, in: $0) }
            }
            first.close()

            // The shop keeps its shards when it starts without the flag.
            try await shop.start()
            let ada = try await Customer("ada", client: .shared, url: shop.url)
            try await eventually { try await ada.orders().allSatisfy { $0.status != "pending" } }
            #expect(try await ada.orders().dropFirst().map(\.status) == ["confirmed", "cancelled", "confirmed"])
            let url = try await PostgresServer.shared.newDatabase()
            try await shop.underLoad(of: 10, seed: Search.seed(0x33)) { record, _ in
                try await record.waitForResponses(60)
                try await LiveShop.expect(
                    0, "verified", "backup", "--data", shop.data, "--to", directory.file("backup"))
                try await LiveShop.expect(0, "verified", "move", "--from", shop.data, "--to", url)
                try await record.waitForResponses(60)
            }
            let service = try #require(shop.instances.first { $0.id == "order-1" })
            let recent = try await Customer.call(
                .shared, .GET, "http://127.0.0.1:\(service.port)/internal/orders/recent?limit=15")
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let excerpt = try await AuditExcerpt(at: DataLocation(url, from: ""))
            #expect(excerpt.discrepancies() == [])
            #expect(
                try recent.decode(RecentOrders.self).orders.map(\.id)
                    == excerpt.orders.map(\.id).sorted(by: >).prefix(15).map { $0 })
            let elsewhere = "SELECT id FROM shop_order_2.orders UNION SELECT id FROM shop_order_3.orders"
            #expect(try await PostgresServer.shared.sql(elsewhere, at: url) != "")

            let moved = try await StoredDatabase(ShopPart.order.schema, of: .shop, at: DataLocation(url, from: ""))
            await #expect(throws: SQLError.self) {
                try await moved.database.transaction { try OrderStore.insert(stray, attempt: nil, in: $0) }
            }
            moved.close()

            let other = ShopStart(data: URL(filePath: directory.file("other"), directoryHint: .isDirectory))
            try DataDirectory(.shop, at: other.data)
            try await other.migrate()
            try await LiveShop.expect(
                1, "already", "restore", "--from", directory.file("backup"), "--data", directory.file("other"))
            try await other.migrate()

            let restored = directory.file("restored")
            try await LiveShop.expect(0, "verified", "restore", "--from", directory.file("backup"), "--data", restored)
            var copy = try await AuditExcerpt(at: DataLocation(restored, from: ""))
            copy.leaveOutOpenOrders()
            #expect(copy.discrepancies() == [])
            settings.data = URL(filePath: restored, directoryHint: .isDirectory)
            try await settings.migrate()
            try await LiveShop.expect(
                1, "are on 3 shards", "run", "--port", "0", "--data", restored, "--order-shards", "1")
            for (file, words) in [("order-3.db", "has no order-3.db"), ("order.db", "order.db is missing")] {
                try FileManager.default.removeItem(atPath: "\(restored)/\(file)")
                try await LiveShop.expect(1, words, "run", "--port", "0", "--data", restored)
            }
        }
    }
}
