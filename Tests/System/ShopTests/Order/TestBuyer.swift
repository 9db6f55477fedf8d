import ApusTesting
import HTTPTypes
import Testing

@testable import shop

/// A client of the JSON API in `Shop.test`.
struct TestBuyer {
    let app: TestApp
    let id: String

    /// Sets the number of mugs in the cart, and returns its entity tag.
    @discardableResult
    func wantMugs(_ quantity: Int) async throws -> String? {
        let response = try await app.request(.put, "/cart/enamel-mug", body: #"{"quantity": \#(quantity)}"#, as: id)
        try #require(response.status == 200, "\(response.text)")
        return response.headers[.eTag]
    }

    func post(_ card: TestCard? = .approves, key: String? = nil, tag: String? = nil, address: Address? = nil)
        async throws -> TestResponse
    {
        var headers = HTTPFields()
        headers[HTTPField.Name("idempotency-key")!] = key
        headers[.ifMatch] = tag
        let body = try JSONCoding.encode(OrderRequest(cardNumber: card?.rawValue, address: address))
        return try await app.request(
            .post, "/orders", headers: headers, body: String(decoding: body, as: UTF8.self), as: id)
    }

    /// Orders two mugs, and returns the response.
    @discardableResult
    func order(_ card: TestCard = .approves) async throws -> OrderAPI.OrderResponse {
        try await wantMugs(2)
        let response = try await post(card)
        try #require(response.status == 201, "\(response.text)")
        return try response.decode()
    }

    func show(_ orderID: String, waiting milliseconds: Int = 0) async throws -> OrderAPI.OrderResponse {
        try await app.request(.get, "/orders/\(orderID)?wait_ms=\(milliseconds)", as: id).decode()
    }

    func orders() async throws -> [OrderAPI.OrderResponse] {
        try await app.call(OrderRPC.list, OrderAPI.Listing(), as: id).orders
    }

    func cart() async throws -> CartAPI.CartResponse { try await app.request(.get, "/cart", as: id).decode() }
}

extension TestApp {
    /// Returns a buyer who need not have an account. The mails to one who has none fail.
    func buyer(_ id: String) -> TestBuyer {
        allowFailures(of: "mail-order")
        return TestBuyer(app: self, id: id)
    }

    func rowCount(of component: any Component.Type, in source: SQLQuery) async throws -> Int {
        try await database(of: component).query("SELECT 1 FROM \(source)").count
    }
}
