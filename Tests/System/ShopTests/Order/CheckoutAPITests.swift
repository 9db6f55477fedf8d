import ApusApp
import TestSupport
import Testing

@testable import shop

struct CheckoutAPITests {
    private static let parts: [ShopPart] = [.user, .auth, .inventory, .cart, .payment, .order]
    private static let mug: JSONValue = ["product_id": "enamel-mug", "quantity": 2]
    private static let address: Address = Address(
        name: "陳大文", street: "Flat 25, 12/F\r\n150 Kennedy Road", postalCode: "", city: "Wan Chai", country: "Hong Kong"
    )

    @Test(arguments: ["rows", "crdt"])
    func `a key adds to the cart once, and PUT sets the quantity`(carts: String) async throws {
        try await ServiceBench.run([.user, .auth, .inventory, .cart], variables: ["SHOP_CARTS": carts]) {
            bench in
            let token: String = try await bench.newUser().tokens.accessToken
            async let first: ServiceBench.Response = bench.post(.cart, "/cart", Self.mug, token: token)
            async let second: ServiceBench.Response = bench.post(.cart, "/cart", Self.mug, token: token)
            for added in try await [first, second] { #expect(try added.quantities == [2]) }
            let other: JSONValue = ["product_id": "enamel-mug", "quantity": 3]
            #expect(try await bench.post(.cart, "/cart", other, token: token).slug == "idempotency-key-reuse")
            for quantity: Int64 in [1000, 1000, 1, 0, 0] {
                let set = try await bench.call(
                    "PUT", .cart, "/cart/enamel-mug", token: token, json: ["quantity": .integer(quantity)])
                #expect(try set.quantities == (quantity == 0 ? [] : [quantity]))
            }
            #expect(try await bench.post(.cart, "/cart", Self.mug, token: token).quantities == [])
        }
    }

    @Test func `a double click orders once, and deleting the account removes the address and the card`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let (user, tokens) = try await bench.newUser()
            let token: String = tokens.accessToken
            let tag: String? = try await bench.post(.cart, "/cart", Self.mug, token: token).headers["etag"]
            #expect(
                try await bench.post(.order, "/orders", JSONValue.object([:]), token: token).json["field"]
                    == "card_number")
            let body: OrderRequest = OrderRequest(
                cardNumber: TestCard.declines.rawValue, expectedTotal: nil, address: Self.address)
            async let first: ServiceBench.Response = bench.post(.order, "/orders", body, token: token, tag: tag)
            async let second: ServiceBench.Response = bench.post(.order, "/orders", body, token: token, tag: tag)
            let placed: [ServiceBench.Response] = try await [first, second]
            #expect(placed.map(\.status).sorted() == [200, 201] && placed[0].body == placed[1].body)
            let order: OrderAPI.OrderResponse = try await bench.end(of: placed[0], token: token)
            #expect(order.address?.text == "陳大文, Flat 25, 12/F, 150 Kennedy Road, Wan Chai, Hong Kong")
            #expect(order.reason?.contains("0002") == true)

            _ = try await bench.call(
                "DELETE", .user, "/users/\(user)", token: token, json: ["password": .string(ServiceBench.password)])
            let remains: [(ShopPart, SQLQuery)] = [
                (.order, "order_addresses"), (.order, "orders WHERE reason LIKE '%ending in%'"),
                (.order, "apus_sagas WHERE error LIKE '%ending in%' OR steps LIKE '%ending in%'"),
                (.payment, "charges WHERE last_four <> ''"), (.cart, "cart_lines"), (.cart, "cart_keys"),
            ]
            for (part, rows) in remains {
                try await eventually {
                    try await bench.database(part).query("SELECT 1 FROM \(rows)").isEmpty == true
                }
            }
        }
    }

    @Test func `a free order needs no card and has no charge`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            _ = try await bench.database(.inventory).execute("UPDATE products SET price = 0")
            let token: String = try await bench.newUser().tokens.accessToken
            try await eventually { try await bench.post(.cart, "/cart", Self.mug, token: token).json["total"] == 0 }
            let placed: ServiceBench.Response = try await bench.post(
                .order, "/orders", JSONValue.object([:]), token: token)
            #expect(try await bench.end(of: placed, token: token).status == .confirmed)
            #expect(try await bench.database(.payment).query("SELECT 1 FROM charges").isEmpty == true)
        }
    }

    @Test(arguments: [" ", "a\u{1B}[2J", String(repeating: "x", count: 201)])
    func `an invalid field of an address is named`(city: String) {
        let problem: Problem? = #expect(throws: Problem.self) {
            try Address(name: "A", street: "B", postalCode: nil, city: city, country: "C").validated()
        }
        #expect(problem?.extensions["field"] == "address.city")
    }
}

extension ServiceBench {
    /// Always sends the same Idempotency-Key.
    fileprivate func post(
        _ part: ShopPart, _ path: String, _ body: some Encodable & Sendable, token: String, tag: String? = nil
    ) async throws -> Response {
        try await call(
            "POST", part, path, token: token,
            headers: [("content-type", "application/json"), ("idempotency-key", "k"), ("if-match", tag ?? "*")],
            body: JSONCoding.encode(body))
    }

    /// Returns the order once all sagas have ended.
    fileprivate func end(of placed: Response, token: String) async throws -> OrderAPI.OrderResponse {
        let path: String = try #require(placed.headers["location"])
        try await eventually {
            try await database(.order).query("SELECT 1 FROM apus_sagas WHERE ended_at_ms IS NULL").isEmpty
        }
        return try await call("GET", .order, path, token: token).decode()
    }
}

extension ServiceBench.Response {
    fileprivate var quantities: [Int64] {
        get throws { try decode(as: CartAPI.CartResponse.self).lines.map(\.quantity) }
    }
}
