import ApusPrimitives
import ArgumentParser
import AsyncHTTPClient
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveShop {
    /// Changes the catalog from this process, as a command does.
    func edit(_ changes: [ProductChange]) async throws {
        _ = try await DataOptions.parse(["--data", data]).withCatalog(ifMissing: .create) {
            try await $0.apply(changes)
        }
    }
}

extension LiveTests {
    @Suite(.tags(.prove)) struct LiveCatalogTests {
        @Test(.timeLimit(.minutes(5)), arguments: Search.seeds(1, of: 1...20))
        func `the audit passes through any change, whatever is in carts and open orders`(seed: UInt64) async throws {
            let shop = try await LiveShop()
            try await shop.edit(ProductChange.samples(3))
            try await shop.start()
            try await Operator(of: shop, client: .shared).makeSignUpCheap()
            let ada = try await Customer("ada", client: .shared, url: shop.url)
            func admin(_ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil) async throws
                -> Int
            {
                try await Customer.retrying {
                    try await Customer.call(
                        .shared, method, shop.url + "/admin/products" + path, token: ada.tokens.access, body: body)
                }.status
            }
            #expect(try await admin(.DELETE, "/p1") == 403)
            #expect(try await shop.command(["merchants", "add", ada.email]).status == 0)
            let new = CatalogAPI.NewProduct(id: "SKU_1.5", name: "Tea", price: 7, stock: 1)
            #expect(try await [admin(.POST, "", new), admin(.POST, "", new)] == [201, 409])

            for id in ["p1", "sku_1.5"] { #expect(try await ada.add(id, quantity: 1).status == 200) }
            #expect(try await admin(.DELETE, "/sku_1.5") == 204)
            #expect(
                try await [ada.get("/products/sku_1.5").status, ada.add("sku_1.5", quantity: 1).status] == [404, 422])
            let cart = try await ada.get("/cart").decode(CartAPI.CartResponse.self)
            #expect(cart.lines.map(\.withdrawn) == [nil, true] && cart.total == Money(1))
            #expect(try await ada.order(card: TestCard.approves.rawValue, key: "fixed").status == 409)
            #expect(try await ada.takeOut("sku_1.5").status == 204)
            #expect(try await ada.checkOut(key: "fixed").status == "confirmed")

            var random = SeededRandom(seed: seed)
            for step in 0..<40 {
                let id = "p\(Int.random(in: 0..<3, using: &random))"
                let number = Int64.random(in: 0...3, using: &random)
                let card: TestCard = Int.random(in: 0..<4, using: &random) == 0 ? .declines : .approves
                _ = try await ada.add(id, quantity: 1)
                async let order = ada.order(card: card.rawValue, key: "\(step)")
                switch Int.random(in: 0..<4, using: &random) {
                case 0:
                    let change = CatalogAPI.ProductEdit(id: id, name: "Name \(step)", price: number, withdrawn: false)
                    #expect(try await admin(.PATCH, "/\(id)", change) == 200)
                case 1: #expect(try await admin(.POST, "/\(id)/stock", ["add": number]) == 200)
                case 2: try await shop.edit([ProductChange(id: id, stock: .set(number), isWithdrawn: false)])
                default: try await shop.edit([ProductChange(id: id, isWithdrawn: true)])
                }
                if try await order.status == 409 { _ = try await ada.takeOut(id) }
                if step == 20 {
                    let audit = try await shop.audit()
                    #expect(audit.status == 0, "\(audit)")
                }
            }
            try await eventually { try await ada.orders().allSatisfy { $0.status != "pending" } }
            #expect(try await shop.stop() == 0, "\(shop.log)")
            let audit = try await shop.audit()
            #expect(audit.status == 0, "seed \(seed): \(audit.output)")
        }
    }
}
