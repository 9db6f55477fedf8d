import ApusApp
import ApusPrimitives
import Testing

@testable import shop

@Suite struct CartServiceTests {
    static let products = ["mug", "pen", "lamp"].map {
        Product(id: $0, name: $0, description: "", price: Money(250), currency: "EUR", available: 5)
    }

    func service(known: [Product] = products) async throws -> CartService {
        CartService(database: try await Fixtures.database(CartStore.migrations)) { ids in
            known.filter { ids.contains($0.id) }
        }
    }

    static func problem(_ body: () async throws -> Void) async throws -> Problem {
        try await #require(throws: Problem.self) { try await body() }
    }

    @Test func `adds, adds up and removes`() async throws {
        let service = try await service()
        #expect(try await service.cart(of: "u").lines.isEmpty)
        _ = try await service.add(.init(productID: "mug", quantity: 2), to: "u")
        _ = try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        let cart = try await service.add(.init(productID: "mug", quantity: 3), to: "u")
        #expect(cart.lines.map(\.productID) == ["mug", "pen"])
        #expect(cart.lines.map(\.quantity) == [5, 1])
        #expect(cart.lines[0].total == Money(1250))
        #expect(cart.total == Money(1500))
        #expect(cart.version == 3)
        try await service.remove("mug", from: "u")
        #expect(try await service.cart(of: "u").lines.map(\.productID) == ["pen"])
        #expect(try await Self.problem { try await service.remove("mug", from: "u") }.status == 404)
        #expect(try await service.cart(of: "other").lines.isEmpty)
    }

    @Test(
        arguments: [
            ("mug", 0, "quantity"), ("mug", -5, "quantity"), ("mug", 1001, "quantity"), ("mug", .max, "quantity"),
            ("Mug!", 1, "product_id"), ("unknown", 1, "product_id"),
        ] as [(String, Int64, String)])
    func `a wrong field is named`(product: String, quantity: Int64, field: String) async throws {
        let service = try await service()
        let problem = try await Self.problem {
            _ = try await service.add(.init(productID: product, quantity: quantity), to: "u")
        }
        #expect(problem.status == 422)
        #expect(problem.extensions["field"] == .string(field))
    }

    @Test func `bounds of a cart`() async throws {
        let many = (0...100).map {
            Product(
                id: "p\($0)", name: "", description: "", price: Money(1), currency: "EUR", available: 1)
        }
        let service = try await service(known: many)
        _ = try await service.add(.init(productID: "p0", quantity: 1000), to: "u")
        let tooMany = try await Self.problem { _ = try await service.add(.init(productID: "p0", quantity: 1), to: "u") }
        #expect(tooMany.extensions["field"] == "quantity")
        for index in 1..<100 { _ = try await service.add(.init(productID: "p\(index)", quantity: 1), to: "u") }
        let full = try await Self.problem { _ = try await service.add(.init(productID: "p100", quantity: 1), to: "u") }
        #expect(full.slug == "cart-full")
    }

    @Test func `a checkout takes the lines once`() async throws {
        let service = try await service()
        let cart = try await service.add(.init(productID: "mug", quantity: 2), to: "u")
        let order = CartRPC.Checkout(orderID: "o1", userID: "u", version: cart.version)
        try await service.checkOut(order)
        #expect(try await service.cart(of: "u").lines.isEmpty)
        _ = try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        try await service.checkOut(order)
        #expect(try await service.cart(of: "u").lines.map(\.productID) == ["pen"])
        let foreign = try await Self.problem {
            try await service.checkOut(.init(orderID: "o1", userID: "v", version: cart.version))
        }
        #expect(foreign.slug == "order-of-another-user")
    }

    @Test func `a checkout requires the version of the cart that was seen`() async throws {
        let service = try await service()
        let seen = try await service.add(.init(productID: "mug", quantity: 2), to: "u")
        _ = try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        let changed = try await Self.problem {
            try await service.checkOut(.init(orderID: "o1", userID: "u", version: seen.version))
        }
        #expect(changed.slug == "cart-changed")
        #expect(try await service.cart(of: "u").lines.count == 2)
        let empty = try await Self.problem {
            try await service.checkOut(.init(orderID: "o2", userID: "nobody", version: 0))
        }
        #expect(empty.slug == "cart-changed")
    }

    @Test func `a restore puts the lines back once, beside what is there`() async throws {
        let service = try await service()
        _ = try await service.add(.init(productID: "mug", quantity: 999), to: "u")
        let cart = try await service.add(.init(productID: "pen", quantity: 1), to: "u")
        let order = CartRPC.Checkout(orderID: "o1", userID: "u", version: cart.version)
        try await service.checkOut(order)
        _ = try await service.add(.init(productID: "mug", quantity: 3), to: "u")
        for _ in 0..<2 { try await service.restore(order) }
        let restored = try await service.cart(of: "u")
        #expect(
            Dictionary(uniqueKeysWithValues: restored.lines.map { ($0.productID, $0.quantity) }) == [
                "mug": 1000, "pen": 1,
            ])
        #expect(try await Self.problem { try await service.checkOut(order) }.slug == "cart-restored")
    }

    @Test func `a restore before its checkout rejects the checkout`() async throws {
        let service = try await service()
        let cart = try await service.add(.init(productID: "mug", quantity: 2), to: "u")
        let order = CartRPC.Checkout(orderID: "o1", userID: "u", version: cart.version)
        try await service.restore(order)
        #expect(try await Self.problem { try await service.checkOut(order) }.slug == "cart-restored")
        #expect(try await service.cart(of: "u").lines.count == 1)
    }

    @Test func `with only a share of the stock, a shortage is shown on request and by the totals`() async throws {
        let isShare = Locked(false)
        let total = Product(id: "mug", name: "mug", description: "", price: Money(250), currency: "EUR", available: 7)
        let service = CartService(
            database: try await Fixtures.database(CartStore.migrations), lookUp: { _ in Self.products },
            totals: .init(areElsewhere: { isShare.withLock { $0 } }, lookUp: { _ in [total] }))
        #expect(try await service.add(.init(productID: "mug", quantity: 8), to: "u").lines[0].available == 5)
        isShare.withLock { $0 = true }
        #expect(try await service.add(.init(productID: "mug", quantity: 1), to: "u").lines[0].available == nil)
        #expect(try await service.cart(of: "u", asksTotals: true).lines[0].available == 7)
    }

    @Test func `the inventory's problem reaches the caller`() async throws {
        let service = CartService(database: try await Fixtures.database(CartStore.migrations)) { _ in
            throw Problem.unavailable("down")
        }
        #expect(
            try await Self.problem { _ = try await service.add(.init(productID: "mug", quantity: 1), to: "u") }.status
                == 503)
    }
}
