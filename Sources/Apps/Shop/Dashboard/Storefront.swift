import ApusConsole
import ApusRPC
import ApusResilience

/// The public front page: the products, and how to order them.
enum Storefront {
    private static let timeout = Duration.seconds(2)

    static func page(asking client: PeerClient) async -> ConsolePage {
        let found: (stock: [InventoryAPI.Stock], products: [Product])? = try? await Deadline.within(timeout) {
            let stock: [InventoryAPI.Stock] = try await client.call(InventoryRPC.stock, NoContent(), of: .inventory)
            let ids: [String] = stock.prefix(Cart.maxLines).map(\.id)
            let products: [Product] = try await client.call(InventoryRPC.products, ids, of: .inventory).products
            return (stock, products)
        }
        let tiles: [HTML] = (found?.products ?? []).map { product in
            // The stock includes the other partitions, and the product includes the other sites.
            let available: Int64 = max(found?.stock.first { $0.id == product.id }?.available ?? 0, product.available)
            let facts = HTML.facts([
                ("price", product.price.text(in: product.currency), .plain),
                ("available", String(available), .plain),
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
