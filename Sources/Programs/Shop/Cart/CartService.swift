import ApusApp
import ApusCache
import ApusSecurity

/// The users' carts, with the inventory's current names and prices.
final class CartService: Sendable {
    typealias ProductLookup = @Sendable (_ ids: [String]) async throws -> [Product]

    /// The units of the whole shop, of which a partition or a site has only a share.
    struct Totals: Sendable {
        /// Returns false while there is only one partition and one site, which then has all units.
        let areElsewhere: @Sendable () -> Bool
        let lookUp: ProductLookup
    }

    /// The timeout for fetching the stock of the whole shop. After it, the cart is shown without its shortages.
    private static let totalsTimeout: Duration = .milliseconds(500)

    let store: CartStore
    let clock: WallClock
    let prices: CartPrices
    /// Caches the carts for display only.
    let cache: Cache<Cart>?
    private let gate: RetentionGate
    private let totals: Totals?

    /// - Parameter lookUp: asks the inventory for those of up to `Cart.maxLines` products that exist.
    init(
        database: any SQLDatabase, clock: WallClock = .system,
        display: ResiliencePolicy = ResiliencePolicy("cart-prices", .display),
        caches: ShopCaches = ShopCaches(), replica: CartReplica? = nil, partition: Partition? = nil,
        gate: RetentionGate = RetentionGate(),
        lookUp: @escaping ProductLookup, totals: Totals? = nil
    ) {
        store = CartStore(database: database, replica: replica, partition: partition)
        cache = caches.carts(in: store)
        self.clock = clock
        self.gate = gate
        self.totals = totals
        prices = CartPrices(display: display, clock: clock, lookUp: lookUp)
    }

    /// Returns the cart for display, with the last known names and prices if the inventory is unavailable.
    ///
    /// - Parameter asksTotals: whether to ask for the stock of the whole shop if the local share is short.
    /// - Throws: the inventory's `Problem` if it is unavailable and a product in the cart is not known here.
    func cart(of userID: String, asksTotals: Bool = false) async throws -> CartAPI.CartResponse {
        // Changes from other replicas do not invalidate the cache.
        if store.replica == nil, let cart = try await cache?.shown(userID) {
            return try await shown(cart, asksTotals: asksTotals)
        }
        let (cart, isStale) = try await store.reading(of: userID)
        var response = try await shown(cart, asksTotals: asksTotals)
        if isStale { response.cutOff = true }
        return response
    }

    /// Returns the cart with current prices, for an order. Unlike `cart(of:)`, it has no fallback.
    func cartToOrder(of userID: String) async throws -> CartAPI.CartResponse {
        let cart = try await store.reading(of: userID).cart
        let response = try priced(
            cart, by: cart.lines.isEmpty ? [] : try await prices.current(cart.lines.map(\.productID)))
        // The checkout takes the whole cart, so the order must list all of it.
        guard let line = response.lines.first(where: { $0.withdrawn == true }) else { return response }
        throw Problem(
            "product-withdrawn", status: 409, title: "Product Withdrawn",
            detail: "“\(line.name)” is no longer for sale. Remove it from the cart to order the rest.",
            extensions: ["product_id": .string(line.productID)])
    }

    /// - Parameter replacing: whether the quantity replaces the present one.
    /// - Throws: `Problem` 400 for an invalid key; 422 for an invalid field, `unknown-product`, `cart-full` or
    ///   `idempotency-key-reuse`; or the inventory's error.
    func add(_ request: CartAPI.AddRequest, to userID: String, replacing: Bool = false) async throws
        -> CartAPI.CartResponse
    {
        let key: IdempotencyKey? = try request.idempotencyKey.map { try IdempotencyKey(header: $0) }
        var errors = FieldErrors()
        let productID = ProductID.normalized(request.productID)
        errors.check(productID != nil, "product_id", "must be a product identifier")
        errors.check((1...Cart.maxQuantity).contains(request.quantity), "quantity", "must be 1 to \(Cart.maxQuantity)")
        guard let productID, errors.isEmpty else { throw errors.problem }
        let found = try await prices.shown([productID])
        guard found.value.products.contains(where: { $0.id == productID && $0.withdrawn != true }) else {
            throw Problem(
                "unknown-product", status: 422, title: "Unknown Product", detail: "There is no product “\(productID)”.",
                extensions: ["field": "product_id", "product_id": .string(productID)])
        }
        let addition = CartStore.Addition(
            userID: userID, productID: productID, quantity: request.quantity, replaces: replacing,
            key: key.map { CartKeys.Use(key: $0, time: clock.milliseconds) })
        switch try await changing(userID, { try await store.add(addition) }) {
        case .changed(let cart) where cart.lines.count == 1: return try await shown(cart, by: found)
        case .changed(let cart), .repeated(let cart): return try await shown(cart)
        case .keyReused: throw Problem.idempotencyKeyReuse(with: "another product or quantity")
        case .tooMany(let quantity):
            throw FieldErrors.fail(
                "quantity",
                "would bring this product to \(quantity) in the cart; the limit is \(Cart.maxQuantity)")
        case .full:
            throw Problem(
                "cart-full", status: 422, title: "Cart Full",
                detail: "A cart holds at most \(Cart.maxLines) different products.",
                extensions: ["field": "product_id", "limit": .integer(Int64(Cart.maxLines))])
        }
    }

    /// Sets the quantity of a line, which keeps its position. 0 removes it.
    ///
    /// - Throws: `Problem` 404 for text that is no product's ID, and otherwise as `add`.
    func set(_ request: CartAPI.SetRequest, for userID: String) async throws -> CartAPI.CartResponse {
        guard let id = ProductID.normalized(request.productID) else { throw InventoryService.noSuchProduct }
        guard (0...Cart.maxQuantity).contains(request.quantity) else {
            throw FieldErrors.fail("quantity", "must be 0 to \(Cart.maxQuantity)")
        }
        guard request.quantity == 0 else {
            return try await add(.init(productID: id, quantity: request.quantity), to: userID, replacing: true)
        }
        _ = try await changing(userID) { try await store.remove(.init(userID: userID, productID: id)) }
        return try await cart(of: userID)
    }

    func forget(_ userID: String) async throws {
        try await changing(userID) { try await store.forget(userID) }
    }

    /// - Throws: `Problem` 404 when the cart has no such line.
    func remove(_ productID: String, from userID: String) async throws {
        guard let id = ProductID.normalized(productID),
            try await changing(userID, { try await store.remove(.init(userID: userID, productID: id)) })
        else {
            throw Problem.notFound("This product is not in the cart.")
        }
    }

    /// Moves the lines of a cart to an order, once.
    ///
    /// - Throws: `Problem` 409, whose detail becomes the reason of the order's cancellation.
    func checkOut(_ order: CartRPC.Checkout) async throws {
        let outcome: CartStore.CheckoutOutcome = try await changing(order.userID) {
            try await gate.run(for: order.orderID) {
                try await store.checkOut(
                    .init(
                        orderID: order.orderID, userID: order.userID, version: order.version, now: clock.milliseconds,
                        generation: $0))
            }
        }
        switch outcome {
        case .taken: return
        case .changed:
            throw Problem(
                "cart-changed", status: 409, title: "Cart Changed",
                detail: "Your cart has changed since you placed the order. Please check it and order again.")
        case .restored: throw Problem.rejectedStep("cart-restored", title: "Cart Restored")
        case .retired: throw RetentionGate.orderEnded
        case .foreign: throw Self.foreignOrder
        }
    }

    /// Gives the lines of an order back, once, and rejects its checkout from now on.
    ///
    /// - Throws: `Problem` 409 `order-ended` or `order-of-another-user`.
    func restore(_ order: CartRPC.Checkout) async throws {
        let outcome: CartStore.RestoreOutcome = try await changing(order.userID) {
            try await gate.run(for: order.orderID) {
                try await store.restore(
                    .init(orderID: order.orderID, userID: order.userID, now: clock.milliseconds, generation: $0))
            }
        }
        switch outcome {
        case .done: return
        case .retired: throw RetentionGate.orderEnded
        case .foreign: throw Self.foreignOrder
        }
    }

    /// Invalidates the cached cart after `change`, even if that throws, because it may still have committed.
    private func changing<Outcome>(_ userID: String, _ change: () async throws -> Outcome) async throws -> Outcome {
        guard let cache else { return try await change() }
        let outcome: Result<Outcome, any Error>
        do { outcome = .success(try await change()) } catch { outcome = .failure(error) }
        // The cache retries an invalidation that Redis does not confirm.
        try? await cache.invalidate(userID)
        return try outcome.get()
    }

    private func shown(_ cart: Cart, asksTotals: Bool = false) async throws -> CartAPI.CartResponse {
        guard !cart.lines.isEmpty else { return try priced(cart, by: []) }
        return try await shown(cart, by: prices.shown(cart.lines.map(\.productID)), asksTotals: asksTotals)
    }

    private func shown(_ cart: Cart, by found: Degradable<CartPrices.Found>, asksTotals: Bool = false) async throws
        -> CartAPI.CartResponse
    {
        var response = try priced(cart, by: found.value.products)
        if found.isDegraded {
            response.degraded = true
            response.pricedAt = WallClock.text(milliseconds: found.value.asOf)
            return response
        }
        var short: [Product] = Self.lacking(found.value.products, for: cart)
        if let totals, !short.isEmpty, totals.areElsewhere() {
            // Adding to a cart must not wait for the home partition, which every buyer of a sale would then call.
            guard asksTotals else { return response }
            let ids: [String] = short.map(\.id)
            let all: [Product]? = try? await Deadline.within(Self.totalsTimeout) { try await totals.lookUp(ids) }
            short = Self.lacking(all ?? [], for: cart)
        }
        for product in short {
            guard let index = response.lines.firstIndex(where: { $0.productID == product.id }) else { continue }
            response.lines[index].available = product.available
        }
        return response
    }

    private static func lacking(_ products: [Product], for cart: Cart) -> [Product] {
        products.filter { product in
            product.withdrawn != true
                && cart.lines.contains { $0.quantity > product.available && $0.productID == product.id }
        }
    }

    /// Prices the cart. A product that has not been replicated here yet is shown like a withdrawn one.
    private func priced(_ cart: Cart, by found: [Product]) throws -> CartAPI.CartResponse {
        let lines = try cart.lines.map { line -> CartAPI.Line in
            let known = found.first { $0.id == line.productID }
            guard let product = known, product.withdrawn != true else {
                return CartAPI.Line(
                    productID: line.productID, name: known?.name ?? line.productID, unitPrice: known?.price ?? .zero,
                    quantity: line.quantity, total: .zero, withdrawn: true)
            }
            return CartAPI.Line(
                productID: product.id, name: product.name, unitPrice: product.price, quantity: line.quantity,
                total: try product.price.multiplied(by: line.quantity))
        }
        return CartAPI.CartResponse(
            lines: lines, total: try Money.sum(of: lines.lazy.map(\.total)), currency: Money.currency,
            version: cart.version)
    }

    private static let foreignOrder: Problem = .rejectedStep("order-of-another-user", title: "Order of Another User")
}
