import ApusApp
import ApusPlacement
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

struct OrderSearchTests {
    @Test func `days are whole UTC days, and times have zones`() throws {
        func period(_ text: String) throws -> [Int64?] {
            let filter: OrderFilter = try OrderFilter(parsing: { ["from", "to"].contains($0) ? text : nil })
            return [filter.from, filter.to]
        }
        #expect(try period("1970-01-02") == [86_400_000, 172_799_999])
        #expect(try period("1970-01-01T05:30:01.25+05:30") == [1_250, 1_250])
        for text in ["2026-02-30", "01.02.2026", "2026-02-01T10:00:00"] {
            #expect(throws: Problem.self) { try period(text) }
        }
    }

    @Test func `a merge has each order once, skips none, and notices a missing slot`() {
        func batch(_ ids: String..., next: String? = nil) -> OrderBatch {
            let orders: [Order] = ids.map {
                Order(id: $0, userID: "ada", status: .confirmed, total: 0, currency: "EUR", lines: [], createdAt: 0)
            }
            return OrderBatch(records: orders.map { OrderRecord(order: $0) }, next: next)
        }
        let merged: OrderBatch = OrderBatch(merging: [batch("9", "6", next: "6"), batch("9", "7", "2")])
        #expect(merged.records.map(\.order.id) == ["9", "7", "6"] && merged.next == "6")
        let short: OrderBatch = merged.restricted(to: Set(merged.slots).subtracting([PartitionRoute.slot(of: "ada")]))
        #expect(merged.isComplete(for: OrderFilter()) && !short.isComplete(for: OrderFilter()) && short.records.isEmpty)
    }
}

extension LiveTests {
    @Suite(.tags(.system)) struct OrderAdminTests {
        @Test(.timeLimit(.minutes(3)))
        func `a merchant finds, exports and refunds orders, also while the shop is down`() async throws {
            let shop: LiveShop = try await LiveShop()
            func command(_ arguments: String..., says words: String = "", status: Int32 = 0) async throws {
                let result: (status: Int32, output: String) = try await shop.command(arguments)
                #expect(result.status == status && (words.isEmpty || result.output.contains(words)), "\(result)")
            }
            try await shop.start()
            let ada: Customer = try await Customer("=ada+shop", client: .shared, url: shop.url)
            var ids: [String] = []
            for key in ["a", "b"] { ids.append(try await ada.buy(1, "enamel-mug", key: key).id) }
            _ = try await ada.add("enamel-mug", quantity: 1)
            let declined: Customer.Placed = try await ada.order(card: TestCard.declines.rawValue, key: "c").decode()
            try await eventually { try await ada.orders().first?.status == "cancelled" }
            #expect(try await ada.get("/admin/orders").status == 403)
            try await command("merchants", "add", ada.email)

            let url: String = "\(shop.url)/admin/orders/\(ids[0])/refund"
            #expect(try await ada.get("/admin/orders?status%5B%5D=pending").status == 422)
            #expect(try await ada.get("/admin/products?q%5B%5D=mug").status == 422)
            let misplaced: Customer.Response = try await Customer.call(
                .shared, .POST, url + "?restock=false", token: ada.tokens.access)
            #expect(misplaced.status == 422)
            async let first: Customer.Response = Customer.call(.shared, .POST, url, token: ada.tokens.access)
            async let second: Customer.Response = Customer.call(.shared, .POST, url, token: ada.tokens.access)
            let statuses: [Int] = try await [first, second].map(\.status)
            #expect(statuses.sorted() == [200, 202])
            try await shop.kill()
            try await command(
                "orders", "refund", "Your order \(ids[1]) was confirmed", "--reason", "Broken", "--no-restock",
                says: "not running")
            try await command("orders", "refund", declined.id, says: "nothing to refund", status: 1)
            try await shop.start()
            try await command("reshard", "--to", "2")
            try await eventually { try await ada.orders().allSatisfy { $0.status == "cancelled" } }

            let query: String = "/admin/orders?buyer=%3Dada%2Bshop@example.com&status=refunded&from=2020-01-01&limit=1"
            let page: OrderAPI.ListResponse = try await ada.get(query).decode()
            #expect(page.orders.map(\.reason) == ["Refunded: Broken"] && page.orders.first?.refund?.status == .done)
            let rest: OrderAPI.ListResponse = try await ada.get("\(query)&cursor=\(page.nextCursor ?? "")").decode()
            #expect(rest.orders.map(\.id) == [ids[0]] && rest.nextCursor == nil)
            let csv: Customer.Response = try await ada.get("/admin/orders.csv")
            let rows: [Substring] = csv.text.split(whereSeparator: \.isNewline)
            #expect(csv.body.starts(with: [0xEF, 0xBB, 0xBF]) && rows.count == 4 && !csv.text.contains("\"="))
            try await command("orders", "export", says: rows.dropFirst().joined(separator: "\r\n"))
            try await eventually {
                try await ada.get("/admin/products/enamel-mug").decode(CatalogProduct.self).sold == 1
            }

            // A partition has only a share of the units.
            #expect(try await ada.add("first-light-print", quantity: 10).status == 200)
            #expect(try await !ada.get("/cart").text.contains("available"))
            #expect(try await ada.add("first-light-print", quantity: 1).status == 200)
            try await eventually { try await ada.get("/cart").text.contains(#""available":10,"#) }
            try await shop.stop()
            try await command("orders", "refund", ids[1], says: "do not go on sale")
            try await command("orders", "refund", ids[0], says: "already refunded")
            try await command("audit", says: "The data is consistent.")
        }
    }
}
