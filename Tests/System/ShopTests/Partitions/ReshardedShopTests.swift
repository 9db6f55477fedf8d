import ApusApp
import ApusCoordination
import ApusGateway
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
    @Suite(.tags(.system)) struct ReshardedShopTests {
        private typealias Buyer = (customer: Customer, orderID: String)
        private static let card: String = "4242424242424242"

        @Test(.tags(.prove), .timeLimit(.minutes(3)))
        func `buyers keep their carts, orders and keys when an existing shop is partitioned and resharded`()
            async throws
        {
            let directory: TemporaryDirectory = try TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            var settings = ShopStart(data: directory.url)
            var buyers: [Buyer] = []
            try await run(settings) { _, url in
                for number in 1...8 {
                    let customer: Customer = try await Customer("buyer\(number)", client: .shared, url: url)
                    #expect(try await customer.add("nest-box", quantity: 1).status == 200)
                    buyers.append((customer, try await order(as: customer, key: "first")))
                    #expect(try await customer.add("nest-box", quantity: 2).status == 200)
                }
            }

            settings.isPartitioned = true
            try await run(settings) { shop, url in
                for index in buyers.indices { buyers[index].customer.gateways = GatewayPool([url]) }
                for count in [3, 2] {
                    try await DataLayout.shop.reshard(settings.dataSettings, .parse(["--to", String(count)])) { _ in }
                    try await eventually {
                        ShopPart.partitioned.allSatisfy {
                            shop.runtime.directory.partitions(of: $0.rawValue) == (Array(1...count), true)
                        }
                    }
                    for buyer in buyers { try await check(buyer, at: shop.runtime.directory) }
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

        @Test(.tags(.prove), .timeLimit(.minutes(3)))
        func `every table has a replica identity, so that a publication of all tables stops no write`() async throws {
            let directory = try TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            try await server.sql("CREATE PUBLICATION everything FOR ALL TABLES", at: url)
            let settings = try ShopStart(data: directory.url, database: PostgresAddress(url), isPartitioned: true)
            try await run(settings) { _, gateway in
                let customer = try await Customer("buyer", client: .shared, url: gateway)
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

        @Test(arguments: [["--only", "order"], ["--instances", "2"]])
        func `a flag that conflicts with partitions is named`(flags: [String]) async throws {
            _ = try await ShopStart.plan(flags)
            let error = await #expect(throws: AppError.self) { try await ShopStart.plan(flags + ["--partitioned"]) }
            #expect(error?.description.hasPrefix(flags[0]) == true)
        }

        @Test func `the buyer is found in saga states of both formats`() throws {
            let order = Order(
                id: "A", userID: "ada", status: .pending, reason: nil, total: 0, currency: "EUR", lines: [],
                createdAt: 0)
            let state: OrderSagaState = OrderSagaState(order, cartVersion: 1, cardToken: "t")
            let earlier: String =
                #"{"userID":"ada","cardToken":"t","cartVersion":1,"currency":"EUR","lines":[],"total":0,"orderID":"A"}"#
            let stored = try JSONCoding.encodeQuickly(state)
            #expect([stored, Array(earlier.utf8), []].map(OrderSagaState.userID(in:)) == ["ada", "ada", nil])
        }

        /// Asks the instances of all partitions, of which all but one must forward the request.
        private func check(_ buyer: Buyer, at directory: ServiceDirectory) async throws {
            func callers(of service: String) -> [Customer] {
                directory.instances(of: service).map { instance in
                    var customer: Customer = buyer.customer
                    customer.gateways = GatewayPool([AppProcess.url(host: instance.host, port: instance.port)])
                    customer.headers["apus-instance"] = instance.id
                    return customer
                } + [buyer.customer]
            }
            for customer in callers(of: "order") {
                #expect(try await order(as: customer, key: "first") == buyer.orderID)
            }
            for customer in callers(of: "cart") {
                #expect(try await customer.get("/cart").decode(Customer.Cart.self).lines.map(\.product) == ["nest-box"])
            }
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
