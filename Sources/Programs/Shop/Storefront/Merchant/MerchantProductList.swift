import ApusApp

/// The merchant's list of products, which includes the withdrawn ones.
enum MerchantProductList {
    static let path: String = "/merchant"
    private static let pageSize: Int = 25

    static func add(to routes: StoreRoutes) {
        routes.get(path, for: .merchant) { .page(try await page($0)) }
        routes.get("/merchant/products", for: .merchant) { _ in .redirect(path) }
    }

    private static func page(_ request: StoreRequest) async throws -> StorePage {
        let query: String = request["q"]
        let list: ProductPage<CatalogProduct> = try await request.callCatalog(
            CatalogRPC.list, InventoryAPI.Listing(limit: pageSize, cursor: request["cursor"], search: query))
        let table: HTML = StoreParts.table(
            ["Product", "Status", "Price", "Available", "Sold"], list.products, whenEmpty: "No products were found."
        ) { product in
            let name: HTML = """
                <div><a href='\(MerchantProductPages.path(of: product.id))'><bdi>\(product.name)</bdi></a><small>\(product.id)</small></div>
                """
            return [name, product.badge, .price(product.price), "\(Int(product.available))", "\(Int(product.sold))"]
        }
        return StorePage(
            title: "Products", tools: MerchantPages.tabs(path),
            content: """
                <div class='spread'><form class='row' role='search' action='\(path)'>
                <input type='search' name='q' value='\(query)' dir='auto' maxlength='100' placeholder='Search products' aria-label='Search products'>
                <button>Search</button></form>\(HTML.action("New product", to: MerchantProductPages.newPath))</div>
                <div class='card records'>\(table)</div>\(request.pager(FormFields.url(path, ["q": query]), next: list.nextCursor))
                """)
    }
}

extension CatalogProduct {
    var badge: HTML {
        if isWithdrawn { return StoreParts.badge("Withdrawn") }
        return available > 0 ? StoreParts.badge("For sale", .good) : StoreParts.badge("Sold out", .warning)
    }
}
