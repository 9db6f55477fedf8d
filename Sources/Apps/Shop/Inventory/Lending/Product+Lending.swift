import ApusApp
import ApusPlacement

extension Product: StockProduct {
    static func catalog(in connection: any SQLConnection) throws -> [Product] {
        var catalog = try connection.query(InventoryStore.allProducts).map(InventoryStore.product)
        for index in catalog.indices { catalog[index].available = 0 }
        return catalog
    }

    static func store(_ catalog: [Product], in connection: any SQLConnection) throws {
        try connection.execute(each: catalog.enumerated()) { position, product in
            """
            INSERT INTO products (id, name, description, price, currency, position, initial, available, reserved, sold)
            VALUES (\(product.id), \(product.name), \(product.description), \(product.price), \(product.currency),
                \(position), 0, 0, 0, 0)
            ON CONFLICT (id) DO UPDATE SET name = excluded.name, description = excluded.description,
                price = excluded.price, currency = excluded.currency, position = excluded.position
            """
        }
    }
}

extension StockRecall {
    /// Returns the products with the units that all partitions have available, according to their latest reports.
    func totals(of products: [Product]) async throws -> [Product] {
        let pools = try await pools(of: products.count == 1 ? products[0].id : nil)
        return products.map { product in
            var product = product
            if let pool = pools[product.id] { product.available = pool.totalAvailable }
            return product
        }
    }

    /// Returns the stock of all partitions, after asking them for new reports.
    func totals(of stock: [InventoryAPI.Stock]) async throws -> [InventoryAPI.Stock] {
        await refresh()
        let pools = try await pools()
        return stock.map { row in
            guard let pool = pools[row.id] else { return row }
            return InventoryAPI.Stock(
                id: row.id, name: row.name, available: pool.totalAvailable,
                reserved: max(0, pool.totalReserved), sold: max(0, pool.totalSold), waiting: row.waiting)
        }
    }
}
