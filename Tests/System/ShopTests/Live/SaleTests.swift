import ApusApp
import ApusRPC
import ApusSQL
import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusShopLoad
@testable import shop

extension LiveTests {
    struct SaleTests {
        private func bench(_ arguments: String...) async throws -> BenchReport {
            let output = try await ForeignProgram([BuiltProgram.url("shop").path, "bench", "--json"] + arguments).run()
            return try JSONDecoder().decode(
                BenchReport.self, from: Data((output.split(separator: "\n").last { $0.hasPrefix("{") } ?? "").utf8))
        }

        @Test func `a flash sale sells every unit exactly once, to those who came first and paid`() async throws {
            let (buyers, units) = (Search.count(100, of: 1_000), Search.count(20, of: 100))
            let report = try await bench(
                "flash-sale", "--buyers", "\(buyers)", "--pieces", "\(units)", "--declined", "0.3")
            #expect(report.sale?.sold == units && report.sale?.left == 0 && report.totals.cancelled == buyers - units)
            #expect(report.sale?.overtaken ?? .max < 64)
            #expect(report.isReconciled == true && report.audit?.breaches == [] && report.faults == [])
        }

        @Test(.tags(.prove)) func `orders queue up to a bound, within limits that change while the shop runs`()
            async throws
        {
            let shop = try await LiveShop()
            try await shop.start()
            let admin = try Operator(of: shop, client: .shared)
            try await admin.makeSignUpCheap()
            let customer = try await Customer("ada", client: .shared, url: shop.url)
            try await queue(admin, customer)
            try await limits(admin, customer)
            let mix = try await bench(
                "boutique", "--url", shop.url, "--buyers", "2", "--rate", "20", "--seconds", "1", "--ramp", "0")
            #expect(mix.totals.requests > 0 && mix.totals.accepted == mix.totals.confirmed && mix.faults == [])
            try await plantedOversell(in: shop, customer)
            #expect(try await shop.stop() == 0, "\(shop.log)")
            #expect(try await shop.audit().status == 0)
        }

        private struct Queued: Decodable {
            let id: String
            let queue: QueueEstimate.Place?
        }

        private func order(_ customer: Customer, _ key: String, _ card: TestCard = .approves) async throws
            -> Customer.Response
        {
            #expect(try await customer.add("star-map", quantity: 1).status == 200)
            return try await customer.order(card: card.rawValue, key: key)
        }

        /// Checks the queue while only one order runs at a time, and the first waits for the bank.
        private func queue(_ admin: Operator, _ customer: Customer) async throws {
            try await admin.mustSet("order", "max_running", to: 1)
            try await admin.mustSet("order", "max_pending", to: 3)
            try await admin.mustSet("payment", "bank_slow_milliseconds", to: 6_000)
            let first = try await order(customer, "q1", .isSlow).decode(Queued.self)
            try await eventually { try await customer.get("/cart").decode(Customer.Cart.self).lines.isEmpty }
            let (second, third) = (try await order(customer, "q2").decode(Queued.self), try await order(customer, "q3"))
            let rejection = try await order(customer, "q4").decode(Problem.self)
            let last = try third.decode(Queued.self)
            #expect([first, second, last].map(\.queue?.position) == [nil, 2, 3] && last.queue?.waitMilliseconds != 0)
            #expect(rejection.status == 503 && rejection.extensions["retry_after_seconds"] != nil)
            #expect(try await customer.get("/orders/\(last.id)").decode(Queued.self).queue?.position == 3)
            #expect(try await customer.get("/orders/\(last.id)?wait_ms=8001").status == 400)
            try await eventually {
                try await customer.get("/orders/\(last.id)?wait_ms=8000").text.contains("confirmed")
            }
            // The cart has changed since each order was queued, which cancels none of them.
            #expect(try await customer.orders().map(\.status) == ["confirmed", "confirmed", "confirmed"])
            #expect(try await customer.order(card: TestCard.approves.rawValue, key: "q3").body == third.body)
            for key in ["max_running", "max_pending"] { #expect(try await admin.reset("order", key).status == 200) }
        }

        private func limits(_ admin: Operator, _ customer: Customer) async throws {
            #expect(try await admin.set("order", "purchase_limits", to: "star-map").status == 422)
            try await admin.mustSet("order", "purchase_limits", to: "star-map=1")
            #expect(try await order(customer, "l1").decode(Problem.self).slug == "purchase-limit")
            #expect(try await admin.reset("order", "purchase_limits").status == 200)
            try await admin.mustSet("order", "max_unpaid_per_hour", to: 1)
            let unpaid = try await order(customer, "l2", .declines).decode(Queued.self).id
            try await eventually {
                try await customer.get("/orders/\(unpaid)?wait_ms=8000").text.contains("was declined")
            }
            #expect(
                try await order(customer, "l3").decode(Problem.self).extensions["policy"] == "order.max_unpaid_per_hour"
            )
            #expect(try await customer.order(card: TestCard.declines.rawValue, key: "l2").status == 200)
        }

        private func plantedOversell(in shop: LiveShop, _ customer: Customer) async throws {
            try await eventually { try await customer.get("/sale").text.contains("Reconciliation passed") }
            let inventory = try SQLiteDatabase(path: "\(shop.data)/inventory.db")
            defer { inventory.close() }
            func unsell(_ units: Int) async throws {
                try await inventory.execute(
                    "UPDATE products SET available = available + \(units), sold = sold - \(units) WHERE id = 'star-map'"
                )
            }
            try await unsell(1)
            try await eventually { shop.log.contains("product star-map") }
            try await eventually {
                try await Operator(of: shop, client: .shared).page("/sale").contains("product star-map: sold is")
            }
            #expect(try await !customer.get("/sale").text.contains("sold is"))
            try await unsell(-1)
        }
    }
}
