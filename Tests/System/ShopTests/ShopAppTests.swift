import ApusTesting
import Foundation
import HTTPTypes
import TestSupport
import Testing

@testable import shop

/// Tests the whole shop as any application can be tested: in one process, without sockets, and on a manual clock.
struct ShopAppTests {
    @Test func `an order is paid and confirmed`() async throws {
        try await Shop.test { app in
            let ada = try await Buyer(signingUpAt: app)
            try await ada.fillCart()
            let response = try await ada.order(with: .approves)
            #expect(response.status == 201)

            // The saga continues after the response.
            try await app.settled()
            let order = try await ada.onlyOrder()
            #expect(order.status == .confirmed)
            #expect(try await app.ledger(of: order.id) == [9_800])
            #expect(try await app.availableNestBoxes() == 1_998)
            #expect(try await ada.cartQuantities() == [])
            #expect(try app.events(OrderEvent.event).map(\.kind) == [.placed, .confirmed])
        }
    }

    @Test func `a declined card returns the stock and the cart`() async throws {
        try await Shop.test { app in
            let ada = try await Buyer(signingUpAt: app)
            try await ada.fillCart()
            try await ada.order(with: .declines)
            try await app.settled()

            try await expectCancelledOrder(of: ada)
            #expect(app.calls(to: PaymentRPC.charge).count == 1)
        }
    }

    @Test func `a charge that keeps failing is retried, and then cancels the order`() async throws {
        let failure = PaymentRPC.charge.failing(.badGateway("The bank did not respond."))
        try await Shop.test(faking: [failure]) { app in
            let ada = try await Buyer(signingUpAt: app)
            try await ada.fillCart()
            try await ada.order(with: .approves)
            // This skips the backoffs, which add up to about half a minute.
            try await app.settled()

            try await expectCancelledOrder(of: ada)
            #expect(app.calls(to: PaymentRPC.charge).count > 1)
        }
    }

    @Test func `a crash after the charge takes the money once`() async throws {
        try await Shop.test { app in
            let ada = try await Buyer(signingUpAt: app)
            try await ada.fillCart()
            app.crash(Orders.self, after: PaymentRPC.charge)
            // The crash may lose this response too, but the order is stored before it is charged.
            try await ada.order(with: .approves)
            try await app.settled()

            let order = try await ada.onlyOrder()
            #expect(order.status == .confirmed)
            #expect(app.calls(to: PaymentRPC.charge).count == 2)
            #expect(try await app.ledger(of: order.id) == [9_800])
            #expect(try await app.availableNestBoxes() == 1_998)
            #expect(try app.events(OrderEvent.event).map(\.kind) == [.placed, .confirmed])
        }
    }

    @Test func `the code matches its contract`() async throws {
        let file = ForeignProgram.repository.appending(path: "Sources/Programs/Shop/contract.json")
        try await Shop.checkContract(at: file.path)
    }

    private func expectCancelledOrder(of buyer: Buyer) async throws {
        let order = try await buyer.onlyOrder()
        #expect(order.status == .cancelled)
        #expect(try await buyer.app.ledger(of: order.id) == [])
        #expect(try await buyer.app.availableNestBoxes() == 2_000)
        #expect(try await buyer.cartQuantities() == [2])
        #expect(try buyer.app.events(OrderEvent.event).map(\.kind) == [.placed, .cancelled])
    }
}

/// A client of the public routes, which signs up and logs in.
private struct Buyer {
    struct ListedOrder: Decodable {
        let id: String
        let status: Order.Status
    }

    private struct OrderPage: Decodable {
        let orders: [ListedOrder]
    }

    private struct Login: Decodable {
        let token: String

        enum CodingKeys: String, CodingKey {
            case token = "access_token"
        }
    }

    let app: TestApp
    private let headers: HTTPFields

    init(signingUpAt app: TestApp) async throws {
        // A password hash of the default cost would take longer than the rest of the test.
        try await app.set(UserTunable.scryptLog2N, to: 10)
        try await app.set(UserTunable.scryptP, to: 1)
        let credentials = #""email": "ada@example.com", "password": "swifts sleep aloft""#
        let user = try await app.request(.post, "/users", body: #"{"name": "Ada", \#(credentials)}"#)
        try #require(user.status == 201, "\(user.text)")
        let login = try await app.request(.post, "/auth/login", body: "{\(credentials)}").decode(Login.self)
        self.app = app
        headers = [.authorization: "Bearer \(login.token)"]
    }

    /// Adds two nest boxes, which cost 49 euros each.
    func fillCart() async throws {
        let response = try await app.request(
            .post, "/cart", headers: headers, body: #"{"product_id": "nest-box", "quantity": 2}"#)
        try #require(response.status == 200, "\(response.text)")
    }

    @discardableResult
    func order(with card: TestCard) async throws -> TestResponse {
        try await app.request(.post, "/orders", headers: headers, body: #"{"card_number": "\#(card.rawValue)"}"#)
    }

    func onlyOrder() async throws -> ListedOrder {
        let orders = try await app.request(.get, "/orders", headers: headers).decode(OrderPage.self).orders
        try #require(orders.count == 1)
        return orders[0]
    }

    func cartQuantities() async throws -> [Int64] {
        let response = try await app.request(.get, "/cart", headers: headers)
        return try response.decode(CartAPI.CartResponse.self).lines.map(\.quantity)
    }
}

extension TestApp {
    /// Returns the amounts that were charged or refunded for an order, in cents, through an internal method.
    fileprivate func ledger(of orderID: String) async throws -> [Int64] {
        try await peer(Payments.self).call(PaymentRPC.ledger, [orderID]).map(\.amount)
    }

    /// Reads the stock from the inventory's database. A new shop has 2,000.
    fileprivate func availableNestBoxes() async throws -> Int64? {
        try await database(of: Inventory.self).read {
            try $0.queryValue("SELECT available FROM products WHERE id = 'nest-box'")
        }
    }
}
