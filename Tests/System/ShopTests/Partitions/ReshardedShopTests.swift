import ApusApp
import ApusCoordination
import ApusKV
import ApusPlacement
import ApusPostgres
import ApusPrimitives
import ApusRPC
import ArgumentParser
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.prove)) struct ReshardedShopTests {
        private typealias Buyer = (customer: Customer, orderID: String)
        private static let card: String = "4242424242424242"

        @Test(.timeLimit(.minutes(3)))
        func `buyers keep their carts, orders and keys when the shop is resharded`() async throws {
            let directory: TemporaryDirectory = try TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            let settings = ShopStart(data: directory.url)
            var buyers: [Buyer] = []
            try await run(settings) { shop, url in
                for number in 1...8 {
                    let customer: Customer = try await Customer("buyer\(number)", client: .shared, url: url)
                    #expect(try await customer.add("nest-box", quantity: 1).status == 200)
                    buyers.append((customer, try await order(as: customer, key: "first")))
                    #expect(try await customer.add("nest-box", quantity: 2).status == 200)
                }
                for count in [3, 2] {
                    try await DataLayout.shop.reshard(settings.dataSettings, .parse(["--to", String(count)])) { _ in }
                    try await eventually {
                        ShopPart.partitioned.allSatisfy {
                            shop.runtime.directory.partitions(of: $0.rawValue) == (Array(1...count), true)
                        }
                    }
                    for buyer in buyers { try await check(buyer) }
                }
                for buyer in buyers {
                    buyers.append((buyer.customer, try await order(as: buyer.customer, key: "second")))
                }

                let app = shop.runtime.immediateContext
                let client = OrderOverview(orders: app.peer(Orders.self), inventory: app.peer(Inventory.self))
                let ids: [String] = buyers.map(\.orderID).sorted(by: >)
                try await eventually { (try? await client.recentOrders(limit: 50))?.orders.map(\.id) == ids }
                #expect(try await client.sale().audit.breaches == [])
                try await checkOnlyOnePartitionCommits(ids[0], calling: app.client)
            }
            let excerpt: AuditExcerpt = try await AuditExcerpt(at: settings.location)
            #expect(excerpt.discrepancies() == [])
            #expect(excerpt.orders.count == buyers.count)
        }

        @Test(.timeLimit(.minutes(3)))
        func `every table has a replica identity, so that a publication of all tables stops no write`() async throws {
            let directory = try TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            try await server.sql("CREATE PUBLICATION everything FOR ALL TABLES", at: url)
            let settings = try ShopStart(data: directory.url, database: PostgresAddress(url))
            try await run(settings) { _, address in
                let customer = try await Customer("buyer", client: .shared, url: address)
                #expect(try await customer.add("nest-box", quantity: 1).status == 200)
                try await DataLayout.shop.reshard(settings.dataSettings, .parse(["--to", "2"])) { _ in }
            }
            // The shop itself keeps its store and its broker elsewhere.
            try await PostgresEngines.open(.shop, settings: settings.dataSettings, logger: Logger(label: "test"))
                .close()
            let lacking = """
                SELECT schemaname, tablename FROM pg_publication_tables
                JOIN pg_class ON oid = format('%I.%I', schemaname, tablename)::regclass
                WHERE relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = oid AND indisprimary)
                """
            #expect(try await server.sql(lacking, at: url) == "")
        }

        private func check(_ buyer: Buyer) async throws {
            #expect(try await order(as: buyer.customer, key: "first") == buyer.orderID)
            let cart: Customer.Cart = try await buyer.customer.get("/cart").decode()
            #expect(cart.lines.map(\.product) == ["nest-box"])
        }

        private func checkOnlyOnePartitionCommits(_ orderID: String, calling client: ServiceClient) async throws {
            let request: ServiceRequest = ServiceRequest("POST", "/internal/reservations/\(orderID)/commit")
            var rejections: Int = 0
            for number in 1...2 {
                let response: ServiceResponse = try await PartitionRoute.$current.withValue(.partition(number)) {
                    try await client.send(request, to: "inventory")
                }
                if String(decoding: response.body, as: UTF8.self).contains("no such order") { rejections += 1 }
            }
            #expect(rejections == 1)
        }

        /// Returns the ID of the order once it is confirmed.
        private func order(as customer: Customer, key: String) async throws -> String {
            let placed: Customer.Placed = try await customer.order(card: Self.card, key: key).decode()
            try await eventually {
                try await customer.get("/orders/\(placed.id)?wait_ms=1000").decode(Customer.Seen.self).status
                    == "confirmed"
            }
            return placed.id
        }

        private func run(_ settings: ShopStart, _ body: (RunningProcess, _ url: String) async throws -> Void)
            async throws
        {
            let warnings = Locked<[String]>([])
            let logger: Logger = Logger(label: "test") { _ in LogRecorder(warnings, level: .warning) }
            defer { #expect(warnings.withLock { $0 }.filter { $0.contains("by gRPC") } == []) }
            var settings = settings
            settings.variables["APUS_SECRET"] = TestSecret.value
            let shop = try await settings.process(logger: logger)
            try await shop.runtime.store.put("apus/config/user/scrypt_log2_n", "10")
            try await shop.runtime.store.put("apus/config/user/scrypt_p", "1")
            let services: ServiceGroup = ServiceGroup(services: shop.services, logger: logger)
            try await withThrowingTaskGroup(of: Void.self) { tasks in
                tasks.addTask { try await services.run() }
                try await shop.runtime.waitUntilReady()
                try await body(shop, shop.url)
                await services.triggerGracefulShutdown()
                try await tasks.waitForAll()
            }
            await shop.runtime.close()
        }
    }
}
