import ApusApp
import ApusSecurity

/// The merchant's requests about one product. They throw `Problem`.
extension CatalogEditor {
    /// Seven days, in milliseconds.
    private static let keyLifetime: Int64 = 7 * 86_400_000

    func expose(in app: ComponentContext) {
        let merchants: Audience = .merchants(in: app)
        app.expose(CatalogRPC.list, to: merchants) { try await page(ProductQuery($0)) }
        app.configure(CatalogRPC.list, ignoresEmptyParameters: true)
        app.expose(CatalogRPC.show, to: merchants) { try await existing(ProductID.inPath($0)) }
        app.expose(CatalogRPC.create, to: merchants) { new in
            let product: CatalogProduct = try await create(new)
            return Reply(product, headers: ["Location": "/admin/products/\(product.id)"])
        }
        app.expose(CatalogRPC.change, to: merchants) { edit in
            try await update(
                ProductChange(
                    id: ProductID.inPath(edit.id), name: edit.name, description: edit.description, price: edit.price,
                    stock: edit.stock.map { .set($0) }, isWithdrawn: edit.withdrawn))
        }
        app.expose(CatalogRPC.withdraw, to: merchants) { id in
            _ = try await update(ProductChange(id: ProductID.inPath(id), isWithdrawn: true))
            return NoContent()
        }
        app.expose(CatalogRPC.changeStock, to: merchants) { try await changeStock($0, by: Caller.current.user) }
        addImport(for: merchants, in: app)
    }

    func existing(_ id: String) async throws -> CatalogProduct {
        guard let product = try await product(id) else { throw InventoryService.noSuchProduct }
        return product
    }

    func create(_ request: CatalogAPI.NewProduct) async throws -> CatalogProduct {
        let given: String? = request.id.map { ProductID.normalized($0) ?? $0 }
        guard let id = given ?? ProductID.derived(from: request.name ?? "") else {
            throw FieldErrors.fail("name", "is required for a new product")
        }
        let change = ProductChange(
            id: id, name: request.name, description: request.description, price: request.price,
            stock: request.stock.map { .set($0) }, isWithdrawn: request.withdrawn)
        return try await applyOne(change) { connection in
            guard try Self.exists(id, connection) else { return true }
            throw Problem(
                "product-exists", status: 409, title: "Product Exists",
                detail: "There is already a product “\(id)”. Change it, or choose another ID.",
                extensions: ["field": "id", "product_id": .string(id)])
        }
    }

    func update(_ change: ProductChange, if condition: Condition? = nil) async throws -> CatalogProduct {
        try await applyOne(change) { connection in
            guard try Self.exists(change.id, connection) else { throw InventoryService.noSuchProduct }
            return try condition?(connection) ?? true
        }
    }

    /// Sets the stock or adds to it. A repetition with the same key changes nothing, and returns the current product.
    func changeStock(_ request: CatalogAPI.StockRequest, by merchant: String) async throws -> CatalogProduct {
        let id: String = try ProductID.inPath(request.id)
        let key: String? = try request.idempotencyKey.map { "\(merchant) \(try IdempotencyKey(header: $0))" }
        guard let units = request.set ?? request.add, request.set == nil || request.add == nil else {
            throw FieldErrors.fail("set", "or \"add\" must be given, but not both")
        }
        let change = ProductChange(id: id, stock: request.set == nil ? .add(units) : .set(units))
        let fingerprint = "\(id) \(request.set == nil ? "add" : "set") \(units)"
        return try await update(change) { [now = clock.milliseconds] connection in
            guard let key else { return true }
            try connection.execute("DELETE FROM stock_requests WHERE created_at < \(now - Self.keyLifetime)")
            if let known: String = try connection.queryValue("SELECT request FROM stock_requests WHERE id = \(key)") {
                if known == fingerprint { return false }
                throw Problem.idempotencyKeyReuse(with: "another product or number")
            }
            try connection.execute(
                "INSERT INTO stock_requests (id, request, created_at) VALUES (\(key), \(fingerprint), \(now))")
            return true
        }
    }

    private func applyOne(_ change: ProductChange, if condition: @escaping Condition) async throws -> CatalogProduct {
        do {
            if let difference = try await apply([change], if: condition).first { return difference.after }
            return try await existing(change.id)
        } catch let error as ProductChangeError {
            throw FieldErrors.fail(error.field, error.detail)
        }
    }

    private static func exists(_ id: String, _ connection: any SQLConnection) throws -> Bool {
        try connection.queryOne("SELECT 1 FROM products WHERE id = \(id)") != nil
    }
}
