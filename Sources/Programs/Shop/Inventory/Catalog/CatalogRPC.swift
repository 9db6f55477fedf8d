import ApusApp

/// The merchant's methods for products.
enum CatalogRPC {
    static let list: RPCMethod<InventoryAPI.Listing, ProductPage<CatalogProduct>> = RPCMethod(
        "shop.Catalog.List", .safe, rest: "GET /admin/products")
    static let show: RPCMethod<String, CatalogProduct> = RPCMethod(
        "shop.Catalog.Show", .safe, rest: "GET /admin/products/{id}")
    static let create: RPCMethod<CatalogAPI.NewProduct, Reply<CatalogProduct>> = RPCMethod(
        "shop.Catalog.Create", rest: "POST /admin/products", status: .created, responseHeaders: ["Location"])
    /// It is not idempotent, because setting the stock again would undo the sales in between.
    static let change: RPCMethod<CatalogAPI.ProductEdit, CatalogProduct> = RPCMethod(
        "shop.Catalog.Change", rest: "PATCH /admin/products/{id}")
    static let withdraw: RPCMethod<String, NoContent> = RPCMethod(
        "shop.Catalog.Withdraw", .idempotent, rest: "DELETE /admin/products/{id}")
    static let changeStock: RPCMethod<CatalogAPI.StockRequest, CatalogProduct> = RPCMethod(
        "shop.Catalog.ChangeStock", rest: "POST /admin/products/{id}/stock",
        headers: ["Idempotency-Key": "idempotencyKey"])
}
