import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    @Suite(.tags(.system)) struct StatelessCommandTests {
        @Test func `commands notice whether a shop on PostgreSQL alone is running`() async throws {
            try await MailServer.run { server in
                let key = Data(repeating: 7, count: 32).base64EncodedString()
                let url = try await PostgresServer.shared.newDatabase()
                let shop = try await LiveShop(environment: [
                    "APUS_STATELESS": "1", "DATABASE_URL": url, "SHOP_PAYMENT_KEY": key, "SHOP_ORDER_KEY": key,
                    "SMTP_URL": server.url,
                ])
                try await shop.start()
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
                let ada = try await Customer("ada", client: .shared, url: shop.url)
                _ = try await ada.add("nest-box", quantity: 1)
                let order: Customer.Placed = try await ada.order(card: TestCard.approves.rawValue, key: nil).decode()
                try await eventually { try await ada.orders().first?.status == "confirmed" }

                // The name of a shared connection changes with each use, so a single command could find it by chance.
                #expect(try await shop.command(["orders", "refund", order.id]).output.contains("was refunded"))
                #expect(try await shop.audit().output.contains("The shop is running"))
                try await LiveShop.expect(0, "The shop is running", "audit", "--database", url)
                #expect(try await shop.stop() == 0, "\(shop.log)")
                try await eventually { try await !shop.audit().output.contains("The shop is running") }
            }
        }
    }
}
