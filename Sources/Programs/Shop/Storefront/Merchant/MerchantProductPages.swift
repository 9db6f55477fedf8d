import ApusApp
import ApusSecurity
import ApusText
import HTTPTypes

enum MerchantProductPages {
    /// This path is not below `/merchant/products`, because "new" is a valid product ID.
    static let newPath: String = "/merchant/new-product"

    static func path(of id: String) -> String { "/merchant/products/\(ServiceRequest.pathSegment(id))" }

    static func add(to routes: StoreRoutes) {
        routes.form(newPath, for: .merchant, page: newPage) {
            .redirect(path(of: try await create($0).id), notice: "The product has been added.")
        }
        routes.form("/merchant/products/:id", for: .merchant, page: editPage) {
            .redirect(path(of: $0["id"]), notice: try await change($0))
        }
    }

    private static func create(_ request: StoreRequest) async throws -> CatalogProduct {
        let id: String = request["id"].plainCode
        let body: CatalogAPI.NewProduct = try .init(
            id: id.isEmpty ? nil : id, name: request["name"], description: request["description"],
            price: Money(typed: request["price"]).minorUnits, stock: request.number("stock"))
        do {
            return try await request.callCatalog(CatalogRPC.create, body).requiredBody
        } catch let problem as Problem {
            // After a double click, the existing product is the one that the form describes.
            guard let id = problem.extensions["product_id"]?.stringValue else { throw problem }
            let existing: CatalogProduct = try await request.callCatalog(CatalogRPC.show, id)
            let typed = ProductChange(
                id: id, name: body.name, description: body.description, price: body.price,
                stock: body.stock.map { .set($0) })
            let change: ProductChange = try ProductChange.validated([typed])[0]
            guard !existing.isWithdrawn, try change.applied(to: existing, index: 0) == existing else { throw problem }
            return existing
        }
    }

    /// Applies the form that was submitted, and returns the notice for the next page.
    private static func change(_ request: StoreRequest) async throws -> String {
        let id: String = request["id"]
        // Only edited fields are sent, so that a stale form does not undo somebody else's change.
        func edited(_ name: String) -> String? {
            fingerprint(request[name]) == request["shown_\(name)"] ? nil : request[name]
        }
        switch request["form"] {
        case "details":
            let price: Int64? = try edited("price").map { try Money(typed: $0).minorUnits }
            try await request.callCatalog(
                CatalogRPC.change, .init(id: id, name: edited("name"), description: edited("description"), price: price)
            )
            return "Your changes have been saved."
        case "withdraw":
            try await request.callCatalog(CatalogRPC.withdraw, id)
            return "The product has been withdrawn."
        case "restore":
            try await request.callCatalog(CatalogRPC.change, .init(id: id, withdrawn: false))
            return "The product is in the shop again."
        case "stock":
            try await StockForm.submit(request)
            return "The stock has been changed."
        default: throw Problem.badRequest("This page has no such form.")
        }
    }

    /// Ignores carriage returns, which browsers add to every line of a text area.
    private static func fingerprint(_ text: String) -> String { Secrets.digest(text.replacing("\r\n", with: "\n")) }

    private static func newPage(_ request: StoreRequest) -> StorePage {
        let fields: HTML = """
            \(details(of: nil, request))\(request.field("Units in stock", "stock", type: "number", "required min='0'"))
            \(request.field("ID (optional)", "id", hint: "Such as your SKU. By default it is made from the name. It cannot be changed.", ""))
            <button class='primary'>Add product</button>
            """
        return StorePage(
            title: "New product", tools: MerchantPages.tabs(MerchantProductList.path), isNarrow: true,
            content: request.form(newPath, class: "card", fields))
    }

    private static func editPage(_ request: StoreRequest) async throws -> StorePage {
        let product: CatalogProduct = try await request.callCatalog(CatalogRPC.show, request["id"])
        func form(_ name: String, _ fields: (StoreRequest) -> HTML) -> HTML {
            let content: HTML = fields(request["form"] == name ? request : request.withoutSubmission)
            return request.form(path(of: product.id), class: "card", "\(StoreParts.hidden("form", name))\(content)")
        }
        let editor: HTML = form("details") {
            "<h2>Details</h2>\(details(of: product, $0))<p><button class='primary'>Save changes</button></p>"
        }
        let stock: HTML = form("stock") { StockForm.fields(of: product, $0) }
        let visibility: HTML = form(product.isWithdrawn ? "restore" : "withdraw") { _ in
            """
            <div class='spread'><h2>Status</h2>\(product.badge)</div>
            <small>Buyers cannot see or order a withdrawn product. Its stock and orders stay, and you can restore it.</small>
            <p><button\(if: !product.isWithdrawn, " class='danger'")>\(product.isWithdrawn ? "Restore" : "Withdraw")</button></p>
            """
        }
        let link: HTML = " · \(StoreParts.link("View in the shop", to: ProductPages.path(of: product.id)))"
        return StorePage(
            title: product.name, subtitle: "\(product.id)\(if: !product.isWithdrawn, link)",
            tools: MerchantPages.tabs(MerchantProductList.path),
            content: "<div class='columns'>\(editor)<div class='stack'>\(stock)\(visibility)</div></div>")
    }

    private static func details(of product: CatalogProduct?, _ request: StoreRequest) -> HTML {
        let name: String = product?.name ?? ""
        let description: String = product?.description ?? ""
        let price: String = product?.price.decimalText ?? ""
        let shown: KeyValuePairs<String, String> = [
            "shown_name": name, "shown_description": description, "shown_price": price,
        ]
        return """
            \(shown.map { StoreParts.hidden($0.key, request.isPost ? request[$0.key] : fingerprint($0.value)) })
            \(request.field("Name", "name", value: name, "required autocomplete='off'"))
            \(request.field("Description (optional)", "description", type: "textarea", value: description, "rows='5'"))
            \(request.field("Price in \(Money.currency)", "price", value: price, hint: "Such as 12.50 or 12,50.", "required inputmode='decimal'"))
            """
    }
}

extension StoreRequest {
    /// The same request as a GET, for the other forms of a page on which one form was rejected.
    fileprivate var withoutSubmission: StoreRequest {
        var head: HTTPRequest = http.head
        head.method = .get
        return StoreRequest(
            http: Request(head: head, body: http.body), context: context, api: api, publicURL: publicURL, secret: secret
        )
    }
}
