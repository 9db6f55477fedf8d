import ApusApp
import HTTPTypes

struct CatalogRoutes: Sendable {
    let editor: CatalogEditor

    func add(to router: RouterGroup<ServiceContext>) {
        router.get("/admin/products") { request, _ in
            try Response.json(try await editor.page(ProductQuery(request)))
        }
        router.get("/admin/products/:id") { _, context in
            try Response.json(try await editor.existing(context.productID("id")))
        }
        router.post("/admin/products") { request, context in
            let body = try await request.decodeStrictly(as: CatalogAPI.ProductRequest.self, context: context)
            let product = try await editor.create(body)
            var response = try Response.json(product, status: .created)
            response.headers[.location] = "/admin/products/\(product.id)"
            return response
        }
        router.patch("/admin/products/:id") { request, context in
            let id = try context.productID("id")
            let body = try await request.decodeStrictly(as: CatalogAPI.ProductRequest.self, context: context)
            guard ProductID.normalized(body.id ?? id) == id else { throw FieldErrors.fail("id", "cannot be changed") }
            return try Response.json(try await editor.update(body.change(of: id)))
        }
        router.delete("/admin/products/:id") { _, context in
            _ = try await editor.update(ProductChange(id: context.productID("id"), isWithdrawn: true))
            return Response.noContent
        }
        router.post("/admin/products/:id/stock") { request, context in
            let merchant: String = try Caller.current.user
            let key: String? = try request.idempotencyKey().map { "\(merchant) \($0)" }
            let body = try await request.decodeStrictly(as: CatalogAPI.StockRequest.self, context: context)
            return try Response.json(try await editor.changeStock(of: context.productID("id"), body, key: key))
        }
        addImport(to: router)
    }
}
