import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove, .heavy)) struct LostServerTests {
        @Test(.timeLimit(.minutes(5)))
        func `after a cancellation without the new server, stock changes, backups, audits and reshardings work`()
            async throws
        {
            let server = try await PostgresServer(["fsync = off"])
            let directory = try TemporaryDirectory()
            let shop = try await LiveShop()
            try await shop.start()
            let orders = try await Self.placeOrders(at: shop)
            // The new partition borrows stock, but cannot store the copy of an order.
            #expect(try await shop.stop() == 0, "\(shop.log)")
            async let added = shop.command(["reshard", "--add", server.url()])
            try await eventually { try await shop.command(["partitions"]).output.contains("has taken 0") }
            try await server.sql("ALTER TABLE shop_order_p2.apus_partition_cursors ADD CHECK (FALSE)")
            try await shop.start()
            try await eventually {
                try await server.sql("SELECT SUM(available) > 0 FROM shop_inventory_p2.products") == "t"
            }
            try await server.kill()

            try await Self.run(shop, "reshard", "--cancel", printing: "Partition 2 was given up")
            #expect(try await added.status == 1)
            try await Self.run(shop, "products", "stock", "nest-box", "--set", "3")
            try await Self.run(shop, "backup", "--to", directory.file("backup"), printing: "verified")
            try await Self.run(shop, "audit")
            try await Self.run(shop, "reshard", "--to", "2", printing: "The partitions are: 1, 3.")
            for (buyer, id) in orders { #expect(try await buyer.checkOut(key: "first").id == id) }
            #expect(try await orders[0].buyer.buy(3, "nest-box", key: "last").status == "confirmed")
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await Self.run(shop, "audit")
        }

        @Test(.timeLimit(.minutes(5)))
        func `after a failover across a resharding, buyers see their orders, and a key makes no second one`()
            async throws
        {
            let primary = try await PostgresServer(["fsync = off"])
            let standby = try await PostgresServer(["fsync = off"], replicating: primary)
            let second = try await PostgresServer.shared.newDatabase()
            let shop = try await LiveShop(environment: ["DATABASE_URL": primary.url()])
            try await shop.start()
            let orders = try await Self.placeOrders(at: shop)
            try await standby.freeze(behind: primary)
            try await Self.run(shop, "reshard", "--add", second, "--forget-standbys")
            var later: [(buyer: Customer, id: String)] = []
            for (buyer, _) in orders { later.append((buyer, try await buyer.buy(1, "nest-box", key: "second").id)) }
            let moved = try await PostgresServer.shared.sql("SELECT id FROM shop_order_p2.orders", at: second)
            later.removeAll { !moved.contains($0.id) }
            try #require(!later.isEmpty)
            try await standby.promote(inPlaceOf: primary)

            try await eventually { try await shop.command(["partitions"]).output.contains("were set aside") }
            let table = try await shop.command(["partitions"]).output
            #expect(table.matches(of: /(?m)^ *\d+ +\S+ +(\d+)/).map { Int($0.1) } == [128, 128], "\(table)")
            for (buyer, id) in later {
                #expect(try await buyer.checkOut(key: "second").id == id)
                #expect(try await buyer.orders().count == 2)
            }
            for (buyer, id) in orders { #expect(try await buyer.checkOut(key: "first").id == id) }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await Self.run(shop, "audit")
        }

        @Test(.timeLimit(.minutes(5)))
        func `a home that has lost a resharding sells nothing until the unreachable partition is back`() async throws {
            let primary = try await PostgresServer(["fsync = off"])
            let standby = try await PostgresServer(["fsync = off"], replicating: primary)
            let second = try await PostgresServer(["fsync = off"])
            let shop = try await LiveShop(environment: ["DATABASE_URL": primary.url()])
            try await shop.start()
            let orders = try await Self.placeOrders(at: shop)
            try await standby.freeze(behind: primary)
            try await Self.run(shop, "reshard", "--add", second.url(), "--forget-standbys")
            let moved = try await second.sql("SELECT id FROM shop_order_p2.orders")
            let local = try #require(orders.first { !moved.contains($0.id) }).buyer
            let remote = try #require(orders.first { moved.contains($0.id) }).buyer
            #expect(try await remote.buy(1, "nest-box", key: "second").status == "confirmed")
            try await shop.kill()
            try await second.stop()
            try await standby.promote(inPlaceOf: primary)

            // The start waits for the second partition for longer than an ordinary home waits for its borrowers.
            try await shop.start()
            #expect(try await remote.add("nest-box", quantity: 1).status == 503)
            _ = try await Customer.retrying { try await local.add("nest-box", quantity: 1) }
            let id = try await Customer.retrying {
                try await local.order(card: TestCard.approves.rawValue, key: "second")
            }.decode(Customer.Placed.self).id
            func status() async throws -> String {
                try await Customer.retrying { try await local.get("/orders/\(id)?wait_ms=3000") }
                    .decode(Customer.Seen.self).status
            }
            try #require(try await status() == "pending")

            try await second.start()
            try await eventually { try await status() == "confirmed" }
            #expect(try await remote.orders().count == 2)
            #expect(try await shop.stop() == 0, "\(shop.log)")
            try await Self.run(shop, "audit")
        }

        /// Returns enough buyers that both of two partitions almost always get some.
        private static func placeOrders(at shop: LiveShop) async throws -> [(buyer: Customer, id: String)] {
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            var orders: [(buyer: Customer, id: String)] = []
            for number in 1...12 {
                let buyer = try await Customer("buyer\(number)", client: .shared, url: shop.url)
                orders.append((buyer, try await buyer.buy(1, "nest-box", key: "first").id))
            }
            return orders
        }

        private static func run(_ shop: LiveShop, _ arguments: String..., printing words: String? = nil) async throws {
            let (status, output) = try await shop.command(arguments)
            try #require(status == 0 && words.map(output.contains) != false, "\(arguments): \(output)\n\(shop.log)")
        }
    }
}
