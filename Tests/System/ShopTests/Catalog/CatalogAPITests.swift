import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct CatalogAPITests {
    @Test func `anybody lists and finds the products that are for sale`() async throws {
        try await Shop.test { app in
            let first: InventoryAPI.ProductList = try await app.request(.get, "/products?limit=2&cursor=&q=").decode()
            #expect(first.products.map(\.id) == ["nest-box", "binoculars"])
            #expect(first.nextCursor == "binoculars")
            let found: InventoryAPI.ProductList = try await app.request(.get, "/products?limit=&q=MUG").decode()
            #expect(found.products.map(\.id) == ["enamel-mug"])
            let statuses = [
                ("/products/Enamel-Mug", 200), ("/products/nothing", 404), ("/products/a%20b", 404),
                ("/products?limit=0", 400), ("/products?cursor=nothing", 400), ("/admin/products", 401),
            ]
            for (path, status) in statuses { #expect(try await app.request(.get, path).status == status, "\(path)") }
        }
    }

    @Test func `a merchant adds, changes, restocks, imports and withdraws a product`() async throws {
        try await Shop.test { app in
            let token = app.token(for: Caller(machine: "warehouse", scopes: ["merchant"]))
            let headers: HTTPFields = [.authorization: "Bearer \(token)"]
            let tea = #"{"name": "Green tea", "price": 700, "stock": 1}"#
            let created = try await app.request(.post, "/admin/products", headers: headers, body: tea)
            #expect(created.status == 201)
            #expect(created.headers[.location] == "/admin/products/green-tea")
            #expect(try await app.request(.post, "/admin/products", headers: headers, body: tea).status == 409)

            let path = "/admin/products/green-tea"
            #expect(try await app.request(.patch, path, headers: headers, body: #"{"id": "tea"}"#).status == 422)
            #expect(try await app.request(.patch, path, headers: headers, body: #"{"price": 800}"#).status == 200)
            let addition = CatalogAPI.StockRequest(id: "green-tea", add: 2, idempotencyKey: "k")
            for _ in 0..<2 {
                #expect(try await app.call(CatalogRPC.changeStock, addition, token: token).available == 3)
            }
            let file = TestUpload.raw("id,name\ngreen-tea,Sencha\n".utf8, contentType: "text/csv")
            #expect(
                try await app.request(.post, "/admin/products/import", headers: headers, upload: file).status == 200)
            #expect(try await app.request(.delete, path, headers: headers).status == 204)

            let expected = CatalogProduct(
                id: "green-tea", name: "Sencha", price: Money(800), available: 3, isWithdrawn: true)
            #expect(try await app.call(CatalogRPC.show, "green-tea", token: token) == expected)
            #expect(try await app.request(.get, "/products/green-tea").status == 404)
        }
    }

    @Test func `a job applies the stock change that a command had to leave`() async throws {
        try await Shop.test { app in
            let command = CatalogEditor(database: try app.database(of: Inventory.self), hasSharedSupply: true)
            try await command.apply([ProductChange(id: "wind-vane", stock: .set(7))])
            try await app.advance(by: .seconds(10))
            #expect(try await app.call(InventoryRPC.product, "wind-vane").available == 7)
        }
    }
}
