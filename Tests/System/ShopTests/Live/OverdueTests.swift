import ApusApp
import ApusRPC
import ApusSQL
import AsyncHTTPClient
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct OverdueTests {
        @Test(.tags(.prove)) func `an operator ends an order whose stock cannot be confirmed`() async throws {
            let shop = try await LiveShop()
            try await shop.start()
            let admin = try Operator(of: shop, client: .shared)
            let overdue = admin.url.replacing("/settings", with: "/overdue")
            try await admin.makeSignUpCheap()
            try await admin.mustSet("order", "overdue_seconds", to: 1)
            let inventory = try SQLiteDatabase(path: "\(shop.data)/inventory.db")
            defer { inventory.close() }
            try await inventory.execute(
                "CREATE TRIGGER broken BEFORE UPDATE ON reservations BEGIN SELECT RAISE(ABORT, 'broken'); END")
            let customer = try await Customer("ada", client: .shared, url: shop.url)
            #expect(try await customer.add("star-map", quantity: 1).status == 200)
            let id = try await customer.order(card: TestCard.approves.rawValue, key: "1").decode(Customer.Seen.self).id
            func listed() async throws -> [String] {
                try await Customer.call(.shared, .GET, overdue).decode(RecentOrders.self).orders.map(\.id)
            }
            func post(_ path: String, by: String = "Bo") async throws -> Customer.Response {
                try await Customer.call(
                    .shared, .POST, "\(overdue)/\(path)", body: ["by": by, "reason": "sold by hand"])
            }

            try await eventually { try await listed() == [id] }
            try await eventually { try await admin.page().contains("confirm is overdue since") }
            #expect(shop.log.contains("a saga step is overdue"))
            let port = try #require(shop.instances.first).port
            try await eventually {
                let metrics = try await Customer.call(
                    .shared, .GET, "http://127.0.0.1:\(port)/metrics", token: LiveShop.metricsToken
                ).text
                return metrics.contains(/apus_saga_alerts_total\{.*kind="confirm".*\} 1/)
            }
            #expect(try await inventory.queryValue("SELECT state FROM reservations") == "held")
            #expect(try await post("\(id)/charge/resolve").status == 409)
            #expect(try await post("\(id)/ship/resolve").status == 404)
            #expect(try await post("01HF7YAT000000000000000000/confirm/resolve").status == 404)
            #expect(try await post("\(id)/confirm/resolve", by: " ").status == 422)
            #expect(try await customer.get("/internal/overdue").status == 404)
            #expect(
                try await post("\(id)/confirm/retry").decode(RecentOrder.self).notes?.first?.byHand?.kind == "retried")

            let resolved = try await post("\(id)/confirm/resolve").decode(RecentOrder.self)
            #expect(resolved.status == "confirmed")
            #expect(try await listed() == [])
            try await eventually { try await admin.page().contains("confirm was resolved by hand") }
            #expect(try await !admin.page().contains("sold by hand"))
            #expect(try await !customer.get("/orders/\(id)").text.contains("by hand"))
            try await inventory.execute("DROP TRIGGER broken")
            let sale = try await Customer.call(
                .shared, .POST, "http://127.0.0.1:\(port)/internal/reservations/\(id)/commit")
            #expect(sale.status == 200, "\(sale.text)")
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "\(audit.output)")
        }
    }
}
