import ApusApp
import ApusSecurity

enum CartPages {
    static let path: String = "/store/cart"

    static func add(to routes: StoreRoutes) {
        routes.form(path, for: .buyer, page: page) { request in
            let quantity: Int64 = request["remove"].isEmpty ? try request.number("quantity") : 0
            let line: CartAPI.SetRequest = .init(productID: request["product"], quantity: quantity)
            try await request.api.asUser { try await $0.carts.call(CartRPC.set, line) }
            return .redirect(path)
        }
    }

    /// Adds the form's `quantity` of a product. The form's `key` makes a double click add it once.
    static func add(_ productID: String, from request: StoreRequest) async throws {
        let quantity: Int64 = try request.number("quantity")
        let key: String? = request.optional("key").map { Secrets.digest("\($0) \(productID) \(quantity)") }
        let line: CartAPI.AddRequest = .init(productID: productID, quantity: quantity, idempotencyKey: key)
        try await request.api.asUser { try await $0.carts.call(CartRPC.add, line) }
    }

    private static func page(_ request: StoreRequest) async throws -> StorePage {
        let cart: CartAPI.CartResponse = try await request.api.cart()
        guard !cart.lines.isEmpty else {
            return StorePage(title: "Your cart", content: .nothingYet("Your cart is empty."))
        }
        let lines: [HTML] = cart.lines.map { line in
            let isTyped: Bool = request.isPost && request["product"] == line.productID
            let quantity: HTML = """
                <input type='number' name='quantity' value='\(isTyped ? request["quantity"] : String(line.quantity))' min='0' max='\(Int(Cart.maxQuantity))' required \
                aria-label='Quantity of \(line.name)'><button class='quiet' aria-label='Update \(line.name)'>Update</button>
                """
            let controls: HTML = """
                \(StoreParts.hidden("product", line.productID))\(if: line.withdrawn != true, quantity)
                <button class='quiet' name='remove' value='1' formnovalidate aria-label='Remove \(line.name)'>Remove</button>\(line.badge)
                """
            return line.html(controls: request.form(path, class: "row", controls))
        }
        let next: HTML =
            cart.obstacle.map { StoreParts.notice($0, .warning) } ?? .action("Check out", to: CheckoutPages.path)
        return StorePage(
            title: "Your cart",
            content: """
                \(if: cart.degraded == true, StoreParts.notice("These are the last known prices. You can order again shortly.", .warning))
                \(if: cart.cutOff == true, StoreParts.notice("Your latest changes to this cart may be missing.", .warning))
                <div class='columns'><ul class='card lines'>\(lines)</ul>
                <div class='card'>\(HTML.total(cart.total))\(next)\(StoreParts.button("Continue shopping", to: "/"))</div></div>
                """)
    }
}

extension CartAPI.CartResponse {
    /// The change that the buyer must make before the checkout, or nil if the cart can be ordered.
    var obstacle: String? {
        if lines.contains(where: { $0.withdrawn == true }) {
            return "To check out, remove the products that are no longer sold."
        }
        guard let line = lines.first(where: { $0.available != nil }), let available = line.available else { return nil }
        return available == 0
            ? "“\(line.name)” is sold out. To check out, remove it."
            : "The shop has only \(available) of “\(line.name)”. To check out, lower the quantity."
    }
}

extension CartAPI.Line {
    fileprivate var badge: HTML? {
        if withdrawn == true { return StoreParts.badge("No longer sold", .bad) }
        return available.map {
            $0 == 0 ? StoreParts.badge("Sold out", .bad) : StoreParts.badge("Only \($0) left", .warning)
        }
    }

    func html(controls: HTML = "") -> HTML {
        """
        <li>\(ProductArt.picture(of: productID))<div><a href='\(ProductPages.path(of: productID))'><bdi>\(name)</bdi></a>
        <small>\(Int(quantity)) × \(unitPrice.text(in: Money.currency))</small></div>\(HTML.price(total))\(controls)</li>
        """
    }
}

extension HTML {
    static func total(_ amount: Money) -> HTML { "<p class='spread total'>Total \(price(amount))</p>" }

    static func summary(of lines: [CartAPI.Line], total amount: Money) -> HTML {
        StoreParts.card("Summary", "<ul class='stack lines'>\(lines.map { $0.html() })</ul>\(total(amount))")
    }

    static func nothingYet(_ text: String) -> HTML {
        "<div class='card empty'><p>\(text)</p>\(action("Browse the products", to: "/"))</div>"
    }
}
