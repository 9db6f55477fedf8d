import ApusApp
import ApusPlacement
import ApusStock

/// A stored product, with the stock of all local partitions according to their latest reports.
struct CatalogRow: Sendable {
    var product: CatalogProduct
    let version: Product.Version?
    /// A change of the stock that the running inventory has yet to apply.
    let pending: ProductChange.Stock?
    /// Whether other partitions hold unsold units.
    var isLent: Bool = false
    /// See `StockPool.oversold`.
    var oversold: Int64 = 0

    var projected: CatalogProduct {
        var projected = product
        if let pending { projected.available = max(0, pending.applied(to: product.available)) }
        return projected
    }

    /// All units, sold or not.
    var supply: Int64 { product.available + product.reserved + product.sold - oversold }

    /// Returns the units by which a change must raise the supply, beyond the difference in available units.
    ///
    /// Added units first make up for oversold ones, but a merchant who sets the stock states how many are left.
    func writeOff(for change: ProductChange.Stock?) -> Int64 { if case .set = change { oversold } else { 0 } }

    /// Returns those of the products that exist, by ID.
    static func read(_ ids: [String], _ connection: any SQLConnection) throws -> [String: CatalogRow] {
        let found = try connection.query(each: ids) {
            """
            SELECT \(Product.versionedColumns), reserved, sold, units, is_total
            FROM products LEFT JOIN pending_stock ON product_id = id WHERE id = \($0)
            """
        }.joined().map(CatalogRow.init)
        let pools = try InventoryStore.table.pools(among: found.map(\.product.id), connection)
        var rows: [String: CatalogRow] = [:]
        for var row in found {
            if let pool = pools[row.product.id] {
                row.product.available = pool.totalAvailable
                row.product.reserved = pool.totalReserved
                row.product.sold = pool.totalSold
                row.oversold = pool.oversold
                row.isLent = pool.availableElsewhere > 0 || pool.totalReserved != pool.reserved
            }
            rows[row.product.id] = row
        }
        return rows
    }

    private init(_ row: SQLRow) throws {
        let stored = try Product(row)
        product = try CatalogProduct(
            id: stored.id, name: stored.name, description: stored.description, price: stored.price,
            currency: stored.currency, available: stored.available, reserved: row.decode(at: 10),
            sold: row.decode(at: 11), isWithdrawn: stored.withdrawn == true)
        version = stored.version
        let units: Int64? = try row.decode(at: 12, as: Int64?.self)
        pending = units.map { row.values[13] == .integer(1) ? .set($0) : .add($0) }
    }
}
