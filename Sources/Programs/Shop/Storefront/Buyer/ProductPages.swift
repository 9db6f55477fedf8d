import ApusApp
import ApusSecurity

enum ProductPages {
    private static let pageSize: Int = 24

    static func path(of id: String) -> String { "/store/products/\(ServiceRequest.pathSegment(id))" }

    static func add(to routes: StoreRoutes) {
        routes.get("/", for: .anyone) { .page(try await list($0)) }
        routes.form("/store/products/:id", for: .anyone, page: detail) { request in
            do {
                try await CartPages.add(request["id"], from: request)
                return .redirect(CartPages.path)
            } catch is StoreClient.LoginRequiredError {
                return .redirect(
                    FormFields.url(
                        LoginPages.path,
                        [
                            "next": CartPages.path, "add": request["id"], "quantity": request["quantity"],
                            "key": request["key"],
                        ]))
            }
        }
    }

    private static func list(_ request: StoreRequest) async throws -> StorePage {
        let query: String = request["q"]
        let listing: InventoryAPI.Listing = .init(limit: pageSize, cursor: request["cursor"], search: query)
        let list: InventoryAPI.ProductList = try await request.api.peers.inventory.call(
            InventoryRPC.list, listing, at: .partition(1))
        let cards: [HTML] = list.products.map { product in
            let controls: HTML = """
                \(StoreParts.hidden("quantity", "1"))<button class='quiet' aria-label='Add to cart: \(product.name)'>Add to cart</button>
                """
            return """
                <li><a href='\(path(of: product.id))'>\(ProductArt.picture(of: product.id))<h2 dir='auto'>\(product.name)</h2></a>
                <small dir='auto'>\(String(product.description.prefix(200)))</small>
                <div class='spread'>\(HTML.price(product.price))\(addForm(product, request, controls))</div></li>
                """
        }
        let none: HTML =
            "<div class='card empty'><p>No products were found.</p>\(StoreParts.button("All products", to: "/"))</div>"
        return StorePage(
            title: query.isEmpty ? "For those who look up" : "Search results",
            subtitle: query.isEmpty
                ? "Gear for watching birds, weather and stars." : "Products that match “<bdi>\(query)</bdi>”",
            tools: """
                <form class='row' role='search' action='/'>
                <input type='search' name='q' value='\(query)' dir='auto' maxlength='100' placeholder='Search products' aria-label='Search products'>
                <button class='primary'>Search</button></form>
                """,
            content: """
                \(cards.isEmpty ? none : "<ul class='products'>\(cards)</ul>")
                \(request.pager(FormFields.url("/", ["q": query]), next: list.nextCursor))
                """)
    }

    private static func detail(_ request: StoreRequest) async throws -> StorePage {
        let product: Product = try await request.api.peers.inventory.call(
            InventoryRPC.product, request["id"], at: .partition(1))
        let stock: HTML =
            product.available > 10
            ? StoreParts.badge("In stock", .good) : StoreParts.badge("Only \(product.available) left", .warning)
        let controls: HTML = """
            \(request.field("Quantity", "quantity", type: "number", value: "1", "required min='1' max='\(Int(Cart.maxQuantity))'"))
            <button class='primary'>Add to cart</button>
            """
        return StorePage(
            title: product.name, tools: StoreParts.link("All products", to: "/"),
            content: """
                <div class='columns'>\(ProductArt.picture(of: product.id))<div class='card'>
                <p class='spread total'>\(HTML.price(product.price))\(if: product.available > 0, stock)</p>
                <p class='prose' dir='auto'>\(product.description)</p>\(addForm(product, request, controls))</div></div>
                """)
    }

    private static func addForm(_ product: Product, _ request: StoreRequest, _ controls: HTML) -> HTML {
        guard product.available > 0 else { return "<p>\(StoreParts.badge("Sold out"))</p>" }
        return request.form(path(of: product.id), "\(StoreParts.hidden("key", Secrets.newToken()))\(controls)")
    }
}
