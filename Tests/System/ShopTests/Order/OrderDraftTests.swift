import ApusTesting
import Testing

@testable import shop

struct OrderDraftTests {
    @Test func `a draft that its request has left becomes an order unless its cart has changed`() async throws {
        let silent = CartRPC.checkOutEarly.failing(.badGateway("The cart did not respond."))
        try await Shop.test(faking: [silent]) { app in
            let (ada, eve) = (app.buyer("ada"), app.buyer("eve"))
            let address = Address(name: "A", street: "B", postalCode: nil, city: "C", country: "D")
            for buyer in [ada, eve] {
                #expect(try await buyer.post(key: "k", tag: buyer.wantMugs(1), address: address).status == 502)
            }
            try await eve.wantMugs(2)
            app.fake([])
            try await app.crash(Orders.self)
            try await app.advance(by: .seconds(10))
            try await app.settled()

            #expect(try await ada.orders().map(\.status) == [.confirmed])
            #expect(try await ada.cart().lines.isEmpty)
            #expect(try await ada.post(key: "k", address: address).status == 200)
            #expect(try await eve.orders().isEmpty)
            #expect(try await eve.cart().lines.map(\.quantity) == [2])
            #expect(try await app.rowCount(of: Orders.self, in: "order_drafts") == 0)
            #expect(try await app.rowCount(of: Orders.self, in: "order_addresses") == 1)
        }
    }

    @Test func `an outdated tag leaves the cart untouched, and the key unused`() async throws {
        try await Shop.test { app in
            let ada = app.buyer("ada")
            let outdated = try await ada.wantMugs(1)
            let current = try await ada.wantMugs(2)
            #expect(try await ada.post(key: "k", tag: outdated).decode(Problem.self).slug == "cart-changed")
            #expect(try await ada.post(key: "k", tag: current).status == 201)
            #expect(try await ada.post(.declines, key: "k").decode(Problem.self).slug == "idempotency-key-reuse")
        }
    }
}
