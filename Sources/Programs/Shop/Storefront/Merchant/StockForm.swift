import ApusApp
import ApusSecurity

enum StockForm {
    private static let staleSlug: String = "stock-changed"

    static func submit(_ request: StoreRequest) async throws {
        let units: Int64 = try request.number("stock")
        let isSet: Bool = request["mode"] == "set"
        if isSet, let shown = Int64(request["shown_stock"]) {
            let product: CatalogProduct = try await request.callCatalog(CatalogRPC.show, request["id"])
            guard [shown, units].contains(product.available) else {
                throw Problem(
                    staleSlug, status: 409,
                    detail: """
                        The stock has changed from \(shown) to \(product.available) since you opened this page. \
                        Check your number, and send the form again to set it.
                        """)
            }
        }
        let change: CatalogAPI.StockRequest = .init(
            id: request["id"], set: isSet ? units : nil, add: isSet ? nil : units,
            idempotencyKey: Secrets.digest("\(request["key"]) \(isSet) \(units)"))
        try await request.callCatalog(CatalogRPC.changeStock, change)
    }

    static func fields(of product: CatalogProduct, _ request: StoreRequest) -> HTML {
        // After a failure the units may have been added, so the key stays.
        let key: String = request.isPost ? request["key"] : Secrets.newToken()
        // The merchant is warned only once, because the stock never stops changing during a sale.
        let shown: String = request.problem?.slug == staleSlug ? "" : String(product.available)
        let mode: HTML = StoreParts.select(
            "Change", name: "mode", [("add", "Add to the available units"), ("set", "Set the available units")],
            chosen: request["mode"] == "set" ? "set" : "add")
        let figures: [HTML] = [
            StoreParts.figure(Int(product.available), "available"),
            StoreParts.figure(Int(product.reserved), "reserved"),
            StoreParts.figure(Int(product.sold), "sold"),
        ]
        return """
            <h2>Stock</h2>\(StoreParts.figures(figures))\(StoreParts.hidden("key", key))\(StoreParts.hidden("shown_stock", shown))\(mode)
            \(request.field("Units", "stock", type: "number", hint: "Add a negative number to remove units."))
            <p><button>Change stock</button></p>
            """
    }
}
