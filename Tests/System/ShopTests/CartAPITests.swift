import ApusTesting
import HTTPTypes
import TestSupport
import Testing

@testable import shop

struct CartAPITests {
    private static let mugs = #"{"product_id": "enamel-mug", "quantity": 2}"#
    private static let key = HTTPField.Name("Idempotency-Key")!

    @Test func `a cart is filled, shown with its tag, and emptied`() async throws {
        try await Shop.test { app in
            let added = try await app.request(.post, "/cart", body: Self.mugs, as: "ada")
            let cart: CartAPI.CartResponse = try added.decode()
            let mug: Product = try await app.request(.get, "/products/enamel-mug").decode()
            #expect(cart.total.minorUnits == 2 * mug.price.minorUnits)
            #expect(cart.version == 1)
            #expect(added.headers[.eTag] == CartTag.of(cart))
            let shown = try await app.request(.get, "/cart", as: "ada")
            #expect(shown.body == added.body)
            #expect(shown.headers[.eTag] == added.headers[.eTag])
            #expect(shown.headers[.cacheControl] == "no-store")
            #expect(try await app.request(.get, "/cart", as: "bob").quantities == [])
            #expect(try await app.request(.get, "/cart").status == 401)
            #expect(try await app.request(.get, "/cart", as: "ada", scopes: ["orders"]).status == 403)

            for (body, field) in [
                (#"{"product_id": "none", "quantity": 1}"#, "product_id"),
                (#"{"product_id": "enamel-mug", "quantity": 9223372036854775807}"#, "quantity"),
                (#"{"product_id": "enamel-mug", "quantity": 1, "user_id": "bob"}"#, "user_id"),
            ] {
                let problem: Problem = try await app.request(.post, "/cart", body: body, as: "ada").decode()
                #expect(problem.status == 422)
                #expect(problem.extensions["field"] == .string(field))
            }
            let malformed = try await app.request(.put, "/cart/mug!", body: #"{"quantity": 1}"#, as: "ada")
            #expect(malformed.status == 404)

            let removed = try await app.request(.delete, "/cart/enamel-mug", as: "ada")
            let empty = try await app.request(.get, "/cart", as: "ada")
            #expect(removed.status == 204)
            #expect(removed.headers[.eTag] == empty.headers[.eTag])
            #expect(try await app.request(.delete, "/cart/enamel-mug", as: "ada").status == 404)

            try app.stop(Inventory.self)
            let unknown = #"{"product_id": "nest-box", "quantity": 1}"#
            #expect(try await app.request(.post, "/cart", body: unknown, as: "ada").status == 503)
        }
    }

    @Test(arguments: ["rows", "crdt"])
    func `a key adds to the cart once, and PUT sets the quantity`(carts: String) async throws {
        let settings = ShopSettings.dependency.faked(try ShopSettings(AppVariables(["SHOP_CARTS": carts])))
        try await Shop.test(faking: [settings]) { app in
            @Sendable func add(_ body: String = Self.mugs, key: String = "k") async throws -> TestResponse {
                try await app.request(.post, "/cart", headers: [Self.key: key], body: body, as: "ada")
            }
            async let first = add()
            async let second = add()
            for added in try await [first, second] { #expect(try added.quantities == [2]) }
            let reuse: Problem = try await add(#"{"product_id": "enamel-mug", "quantity": 3}"#).decode()
            #expect(reuse.slug == "idempotency-key-reuse")
            #expect(try await add(key: "two words").status == 400)
            for quantity: Int64 in [1000, 1000, 1, 0, 0] {
                let set = try await app.request(
                    .put, "/cart/enamel-mug", body: #"{"quantity": \#(quantity)}"#, as: "ada")
                #expect(try set.quantities == (quantity == 0 ? [] : [quantity]))
            }
            #expect(try await add().quantities == [])
        }
    }

    @Test func `a start shares a cart that a crash has kept from the store`() async throws {
        let settings = ShopSettings.dependency.faked(try ShopSettings(AppVariables(["SHOP_CARTS": "crdt"])))
        try await Shop.test(faking: [settings]) { app in
            let database = try app.database(of: Carts.self)
            _ = try await database.transaction {
                try CartStore.add([.init(userID: "ada", productID: "enamel-mug", quantity: 2)], $0)
            }
            try await app.crash(Carts.self)
            try await eventually { try await database.query("SELECT 1 FROM apus_crdt_values").count == 1 }
        }
    }
}

extension TestResponse {
    fileprivate var quantities: [Int64] {
        get throws { try decode(CartAPI.CartResponse.self).lines.map(\.quantity) }
    }
}
