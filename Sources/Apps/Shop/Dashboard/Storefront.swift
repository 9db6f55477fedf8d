import ApusConsole
import ApusRPC
import ApusResilience

/// The public front page: the products, and how to order them.
enum Storefront {
    private static let timeout = Duration.seconds(2)

    static func page(asking client: PeerClient) async -> ConsolePage {
        let products = try? await Deadline.within(timeout) {
            let ids = try await client.call(InventoryRPC.stock, NoContent(), of: .inventory).map(\.id)
            return try await client.call(InventoryRPC.products, Array(ids.prefix(Cart.maxLines)), of: .inventory)
                .products
        }
        let tiles: [HTML] = (products ?? []).map { product in
            let facts = HTML.facts([
                ("price", product.price.text(in: product.currency), .plain),
                ("available", String(product.available), .plain),
            ])
            return .tile(product.name, caption: product.id, "<p>\(product.description)</p>\(facts)")
        }
        let steps: HTML = """
            <p>Sign up with <code>POST /users</code> and log in with <code>POST /auth/login</code>. Add products with
            <code>POST /cart</code>, order with <code>POST /orders</code>, and follow your orders at <code>GET /orders</code>.</p>
            """
        let list = HTML.tiles("Products", tiles, whenEmpty: "The products cannot be shown at the moment.")
        return ConsolePage(
            title: "Welcome", refresh: .seconds(2), content: "\(list)\(HTML.card("How to order", steps))")
    }
}
