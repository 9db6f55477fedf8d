import ApusSQL
import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct LiveRetentionTests {
        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `orders, their keys and the audit outlast their working records`() async throws {
            let shop = try await LiveShop(arguments: ["--retention", "1s"])
            try await shop.start()
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            let ada = try await Customer("ada", client: .shared, url: shop.url)
            func order(_ card: TestCard) async throws -> String {
                try await Customer.retrying { try await ada.order(card: card.rawValue, key: card.rawValue) }
                    .decode(Customer.Placed.self).id
            }
            var ids: [TestCard: String] = [:]
            _ = try await Customer.retrying { try await ada.add("sky-notebook", quantity: 2) }
            // The declined order gives the cart back.
            for card in [TestCard.declines, .approves] {
                ids[card] = try await order(card)
                try await eventually { try await ada.orders().allSatisfy { $0.status != "pending" } }
            }
            for (file, table) in [("cart", "checkout_lines"), ("inventory", "reservation_lines")] {
                let database = try SQLiteDatabase(path: "\(shop.data)/\(file).db")
                defer { database.close() }
                try await eventually(within: .seconds(60)) {
                    try await database.query("SELECT 1 FROM \(raw: table)").isEmpty
                }
            }
            let result = try await shop.command(["reshard", "--to", "2"])
            #expect(result.status == 0, "\(result.output)")
            for (card, id) in ids {
                #expect(try await order(card) == id)
                let seen = try await ada.get("/orders/\(id)").decode(Customer.Seen.self)
                #expect(seen.status == (card == .approves ? "confirmed" : "cancelled"))
            }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "\(audit.output)")
        }
    }
}
