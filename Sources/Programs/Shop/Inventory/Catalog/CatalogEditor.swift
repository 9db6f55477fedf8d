import ApusApp
import ApusSecurity

/// Reads and changes the catalog for the API, the commands and the import. It works on the database of the home partition.
struct CatalogEditor: Sendable {
    /// Runs first in the transaction. If it returns false, nothing is changed and no differences are returned.
    typealias Condition = @Sendable (any SQLConnection) throws -> Bool

    /// The number of changes whose rows and statements are in memory at the same time.
    private static let batchSize: Int = 1_000

    let database: any SQLDatabase
    var clock: WallClock = .system
    /// Whether every change of stock, even a new product's, must go through `pending_stock`.
    var hasSharedSupply: Bool = false
    /// Nil in a command.
    var pendingStock: PendingStock?

    func product(_ id: String) async throws -> CatalogProduct? {
        await pendingStock?.recall?.refresh()
        return try await database.read { try CatalogRow.read([id], $0)[id]?.projected }
    }

    /// Returns a page that includes withdrawn products.
    ///
    /// - Throws: `Problem` 400 naming the parameter.
    func page(_ query: ProductQuery) async throws -> ProductPage<CatalogProduct> {
        await pendingStock?.recall?.refresh()
        return try await database.read { connection in
            let list = query.page(of: try query.rows(includingWithdrawn: true, connection))
            let rows = try CatalogRow.read(list.products.map(\.id), connection)
            return ProductPage(
                products: list.products.compactMap { rows[$0.id]?.projected }, nextCursor: list.nextCursor)
        }
    }

    /// Applies all changes in one transaction, or none, and returns the difference that each makes.
    ///
    /// - Throws: `ProductChangeError`, or `Problem` 503 if stock must be recalled from a partition that is unavailable.
    @discardableResult
    func apply(_ changes: [ProductChange], dryRun: Bool = false, if condition: Condition? = nil) async throws
        -> [ProductDifference]
    {
        let changes = try ProductChange.validated(changes)
        let body: @Sendable (any SQLConnection) throws -> [ProductDifference] = { connection in
            guard try condition?(connection) != false else { return [] }
            return try stride(from: 0, to: changes.count, by: Self.batchSize).flatMap {
                try applyBatch(changes[$0...].prefix(Self.batchSize), dryRun: dryRun, connection)
            }
        }
        guard !dryRun else { return try await database.read(body) }
        guard let pendingStock else { return try await database.transaction(body) }
        return try await pendingStock.committing(changes) { try await database.transaction(body) }
    }

    private func applyBatch(_ changes: ArraySlice<ProductChange>, dryRun: Bool, _ connection: any SQLConnection) throws
        -> [ProductDifference]
    {
        let rows = try CatalogRow.read(changes.map(\.id), connection)
        let differences: [ProductDifference] = try zip(changes.indices, changes).map { index, change in
            let before = rows[change.id]?.projected
            return ProductDifference(before: before, after: try change.applied(to: before, index: index))
        }
        guard !dryRun else { return differences }
        try writeProducts(differences, over: rows, connection)

        var additions: [SQLQuery] = []
        var deferred: [SQLQuery] = []
        for (change, difference) in zip(changes, differences) {
            guard let stock = change.stock else { continue }
            let row = rows[change.id]
            let units =
                difference.after.available - (difference.before?.available ?? 0) + (row?.writeOff(for: stock) ?? 0)
            let awaitsRecall = pendingStock == nil && row?.isLent == true && stock.needsAllUnits
            if awaitsRecall || row?.pending != nil || (hasSharedSupply && units != 0) {
                deferred.append(PendingStock.insertion(of: stock.following(row?.pending), for: change.id))
            } else if row != nil, units != 0 {
                additions.append(InventoryStore.addition(of: units, to: change.id))
            }
        }
        try connection.execute(each: additions)
        try connection.execute(each: deferred)
        if !deferred.isEmpty { try PendingStock.enqueueJob(in: connection) }
        return differences
    }

    /// Writes the products that are new, or differ in more than their stock.
    private func writeProducts(
        _ differences: [ProductDifference], over rows: [String: CatalogRow], _ connection: any SQLConnection
    ) throws {
        let now = clock.milliseconds
        var revision = try ProductTable.nextRevision(now: now, connection)
        var products: [Product] = []
        for difference in differences {
            let after = difference.after
            var restocked = difference.before
            restocked?.available = after.available
            guard restocked != after else { continue }
            let old = rows[after.id]?.version
            // A change must win over the one that it replaces, even if that was timestamped by a clock that runs ahead.
            let version = Product.Version(
                position: old?.position ?? revision, revision: revision, changedAt: max(now, (old?.changedAt ?? 0) + 1))
            products.append(
                Product(
                    id: after.id, name: after.name, description: after.description, price: after.price,
                    currency: after.currency, available: old == nil && !hasSharedSupply ? after.available : 0,
                    withdrawn: after.isWithdrawn ? true : nil, version: version))
            revision += 1
        }
        try ProductTable.store(products, connection)
    }
}
