import ApusApp
import ApusSecurity

/// The checkout. Its form carries an idempotency key, and the entity tag and total of the cart that it shows.
struct CheckoutPages: Sendable {
    static let path: String = "/store/checkout"
    /// For this long after an order, going back to the checkout leads to that order.
    private static let recentMilliseconds: Int64 = 3_600_000

    let clock: WallClock
    let traces: TraceLinks

    func add(to routes: StoreRoutes) { routes.form(Self.path, for: .buyer, show: show, submit: place) }

    private func place(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        let address = Address(
            name: request["address.name"], street: request["address.street"],
            postalCode: request["address.postal_code"],
            city: request["address.city"], country: request["address.country"])
        let total: Int64 = try request.number("total")
        let body = OrderRequest(
            cardNumber: total == 0 ? nil : request["card_number"], expectedTotal: total, address: address,
            key: request["key"], ifMatch: request["cart"])
        let order: OrderAPI.OrderResponse = try await traces.recording(request) {
            try await request.api.asUser { try await $0.orders.call(OrderRPC.place, body).requiredBody }
        }
        return .redirect(OrderPages.path(of: order.id))
    }

    private func show(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        var request: StoreRequest = request
        let cart: CartAPI.CartResponse = try await request.api.cart()
        if cart.lines.isEmpty { return try await withoutCart(request) }
        if cart.obstacle != nil, !request.isPost { return .redirect(CartPages.path) }
        // Leaving this page would lose the address that the buyer has typed.
        let next: HTML? = cart.obstacle.map {
            "\(StoreParts.notice($0, .warning))<a href='\(CartPages.path)' target='_blank'>Change the cart in a new tab</a>"
        }
        // After a failure the order may exist, so the key stays unless it is known to belong to an earlier order.
        var key: String = request.isPost ? request["key"] : Identifiers.next(at: clock)
        if request.problem?.slug == "idempotency-key-reuse" {
            key = Identifiers.next(at: clock)
            request.problem = Problem(
                status: 409, detail: "This form has already placed an order. Send it again to place another one.")
        }
        let address: Address? = request.isPost ? nil : try? await latestOrder(request)?.address
        let fields: HTML = """
            \(StoreParts.hidden("key", key))\(StoreParts.hidden("cart", CartTag.of(cart)))\(StoreParts.hidden("total", String(cart.total.minorUnits)))
            <div class='stack'>\(Self.addressFields(request, address))\(if: cart.total != .zero, Self.cards(request))</div>
            <div class='stack'>\(HTML.summary(of: cart.lines, total: cart.total))\(next)
            <button class='primary'>Place order for \(HTML.price(cart.total))</button></div>
            """
        return .page(
            StorePage(
                title: "Checkout", tools: StoreParts.link("Back to the cart", to: CartPages.path),
                content: request.form(Self.path, class: "columns", fields)))
    }

    /// Redirects to the order that has emptied the cart, if there is one.
    private func withoutCart(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        // Identifiers sort by time, and the form's key is an identifier that was created when the form was shown.
        let since: String =
            request.isPost
            ? String(request["key"].prefix(10)) : Identifiers.first(at: clock.milliseconds - Self.recentMilliseconds)
        if let order = try await latestOrder(request), order.id >= since {
            return .redirect(OrderPages.path(of: order.id), notice: "You have already placed this order.")
        }
        if let problem = request.problem, problem.status >= 500 { throw problem }
        return .redirect(CartPages.path)
    }

    private func latestOrder(_ request: StoreRequest) async throws -> OrderAPI.OrderResponse? {
        let list: OrderAPI.ListResponse = try await request.api.asUser {
            try await $0.orders.call(OrderRPC.list, OrderAPI.Listing(limit: 1))
        }
        guard let id = list.orders.first?.id else { return nil }
        return try await request.api.asUser { try await $0.orders.call(OrderRPC.show, OrderAPI.Lookup(id: id)) }
    }

    private static func addressFields(_ request: StoreRequest, _ last: Address?) -> HTML {
        func field(_ label: String, _ name: String, _ value: String?, _ purpose: String, isRequired: Bool = true)
            -> HTML
        {
            request.field(
                label, "address.\(name)", value: value ?? "",
                "autocomplete='shipping \(purpose)'\(if: isRequired, " required")")
        }
        return StoreParts.card(
            "Delivery address",
            """
            \(field("Full name", "name", last?.name, "name"))\(field("Street and number", "street", last?.street, "address-line1"))
            <div class='pair'>\(field("Postal code", "postal_code", last?.postalCode, "postal-code", isRequired: false))
            \(field("City", "city", last?.city, "address-level2"))</div>\(field("Country", "country", last?.country, "country-name"))
            """)
    }

    private static func cards(_ request: StoreRequest) -> HTML {
        let chosen = TestCard(rawValue: request["card_number"]) ?? .approves
        let choices: [HTML] = TestCard.allCases.map { card in
            """
            <label class='choice'><input type='radio' name='card_number' value='\(card.rawValue)'\(if: card == chosen, " checked")>
            <span>Card ending in \(String(card.rawValue.suffix(4))) <small>\(card.outcome)</small></span></label>
            """
        }
        return "<div class='card'><fieldset><legend>Pay with a test card</legend>\(choices)</fieldset></div>"
    }
}

extension TestCard {
    fileprivate var outcome: String {
        switch self {
        case .approves: "Approved."
        case .declines: "Declined. The order is rolled back, and your cart is restored."
        case .isSlow: "Approved after a few seconds, so that you can watch the steps."
        case .failsAfterCharging: "The bank’s response is lost once. The shop retries without charging twice."
        case .alwaysFailsAfterCharging: "The bank charges but never responds. The shop cancels and refunds."
        }
    }
}
