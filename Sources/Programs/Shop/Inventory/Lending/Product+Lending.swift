import ApusApp
import ApusPlacement
import ApusStock

extension Product: StockProduct {
    private static let source: String = "home partition"

    static func changes(after revision: Int64, in connection: any SQLConnection) throws -> [Product] {
        try ProductTable.changes(after: revision, connection)
    }

    static func store(_ changes: [Product], in connection: any SQLConnection) throws {
        try ProductTable.store(changes, connection)
        try ProductTable.moveCursor(in: source, past: changes, connection)
    }

    static func storedRevision(in connection: any SQLConnection) throws -> Int64 {
        try ProductTable.cursor(in: source, connection)
    }

    static func latestRevision(in connection: any SQLConnection) throws -> Int64? {
        try ProductTable.latestRevision(connection)
    }
}

extension StockRecall {
    /// Returns the products with the units that all partitions have available, according to their latest reports.
    func totals(of products: [Product]) async throws -> [Product] {
        guard hasBorrowers else { return products }
        let pools = try await pools(among: products.map(\.id))
        return products.map { product in
            var product = product
            if let pool = pools[product.id] { product.available = pool.totalAvailable }
            return product
        }
    }

    /// Returns the stock of all partitions, after asking them for new reports.
    func totals(of stock: [InventoryAPI.Stock]) async throws -> [InventoryAPI.Stock] {
        await refresh()
        let pools = try await pools(among: stock.map(\.id))
        return stock.map { row in
            guard let pool = pools[row.id] else { return row }
            return InventoryAPI.Stock(
                id: row.id, name: row.name, available: pool.totalAvailable,
                reserved: max(0, pool.totalReserved), sold: max(0, pool.totalSold), waiting: row.waiting)
        }
    }
}
