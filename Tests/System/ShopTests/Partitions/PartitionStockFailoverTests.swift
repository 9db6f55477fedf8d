import AsyncHTTPClient
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove, .heavy)) struct PartitionStockFailoverTests {
        private static let product = "sky-notebook"

        @Test(.timeLimit(.minutes(5)))
        func `a home whose standby lacks a loan sells nothing twice`() async throws {
            let primary = try await PostgresServer(["fsync = off"])
            let standby = try await PostgresServer(["fsync = off"], replicating: primary)
            let second = try await PostgresServer(["fsync = off"])
            let shop = try await PartitionedShop(database: primary.url())
            try await shop.run(processes: 2) {
                try await shop.command("reshard", "--add", second.url())
                try await shop.waitForOwners(of: 2)
                var buyers: [Int: Customer] = [:]
                for number in 1...30 where buyers.count < 2 {
                    let buyer = try await Customer("buyer-\(number)", client: .shared, url: shop.url)
                    let id = try await Self.order(1, of: "enamel-mug", as: buyer, key: "first").id
                    let found = try await second.sql("SELECT id FROM shop_order_p2.orders WHERE id = '\(id)'")
                    buyers[found.isEmpty ? 1 : 2] = buyer
                }
                let (local, remote) = (try #require(buyers[1]), try #require(buyers[2]))
                try await shop.restock(Self.product, available: 150)

                try await standby.freeze(behind: primary)
                try #require(try await Self.order(149, as: remote, key: "many").status == "confirmed")
                try await standby.promote(inPlaceOf: primary)

                #expect(try await Self.order(4, as: local, key: "four").reason?.hasPrefix("Not enough") == true)
                #expect(try await Self.order(1, as: local, key: "last").status == "confirmed")
                let shown = try await Customer.retrying { try await local.get("/products/\(Self.product)") }
                #expect(try shown.decode(Product.self).available >= 0)
                let logs = try shop.running.map { try shop.process($0).output }.joined()
                #expect(logs.contains("no loan for"))
            }
        }

        /// Places an order, and waits for its end.
        private static func order(_ quantity: Int, of product: String = product, as buyer: Customer, key: String)
            async throws -> Customer.Seen
        {
            // A cancelled order, or an attempt without a response, leaves units in the cart.
            _ = try await Customer.retrying {
                let removal = try await buyer.takeOut(product)
                return removal.status >= 500 ? removal : try await buyer.add(product, quantity: quantity)
            }.decode(Customer.Cart.self)
            let placed: Customer.Placed = try await Customer.retrying {
                try await buyer.order(card: TestCard.approves.rawValue, key: key)
            }.decode()
            while true {
                let seen: Customer.Seen = try await Customer.retrying {
                    try await buyer.get("/orders/\(placed.id)?wait_ms=1000")
                }.decode()
                if seen.status != "pending" { return seen }
            }
        }
    }
}
