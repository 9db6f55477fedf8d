import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct CheckoutAPITests {
    private static let address: Address = Address(
        name: "陳大文", street: "Flat 25, 12/F\r\n150 Kennedy Road", postalCode: "", city: "Wan Chai", country: "Hong Kong"
    )

    @Test func `a double click orders once, and deleting the account removes the address and the card`() async throws {
        try await Shop.test { app in
            let ada = app.buyer(try await app.createAccount())
            let tag = try await ada.wantMugs(2)
            #expect(try await ada.post(nil, key: "k").decode(Problem.self).extensions["field"] == "card_number")
            async let first = ada.post(.declines, key: "k", tag: tag, address: Self.address)
            async let second = ada.post(.declines, key: "k", tag: tag, address: Self.address)
            let placed = try await [first, second]
            #expect(placed.map(\.status).sorted() == [200, 201])
            #expect(placed[0].body == placed[1].body)
            try await app.settled()
            let path = try #require(placed[0].headers[.location])
            let order = try await app.request(.get, path, as: ada.id).decode(OrderAPI.OrderResponse.self)
            #expect(order.address?.text == "陳大文, Flat 25, 12/F, 150 Kennedy Road, Wan Chai, Hong Kong")
            #expect(order.status == .cancelled)

            let deleted = try await app.request(
                .delete, "/users/\(ada.id)", headers: app.beginSession().bearer, body: #"{"password": "correct horse"}"#
            )
            #expect(deleted.status == 204)
            try await app.settled()
            let remains: [(any Component.Type, SQLQuery)] = [
                (Orders.self, "order_addresses"), (Orders.self, "unpaid_orders"),
                (Orders.self, "orders WHERE reason LIKE '%0002%'"),
                (Orders.self, "apus_sagas WHERE error LIKE '%0002%'"),
                (Payments.self, "charges WHERE last_four <> ''"), (Carts.self, "cart_lines"), (Carts.self, "cart_keys"),
            ]
            for (component, rows) in remains {
                #expect(try await app.rowCount(of: component, in: rows) == 0, "\(rows)")
            }
        }
    }

    @Test func `a free order needs no card and has no charge`() async throws {
        try await Shop.test { app in
            try await app.database(of: Inventory.self).execute("UPDATE products SET price = 0")
            let ada = app.buyer("ada")
            try await ada.wantMugs(2)
            let placed = try await ada.post(nil).decode(OrderAPI.OrderResponse.self)
            #expect(try await ada.show(placed.id, waiting: 8_000).status == .confirmed)
            #expect(try await app.rowCount(of: Payments.self, in: "charges") == 0)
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
