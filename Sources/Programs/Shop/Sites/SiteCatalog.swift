import ApusApp
import ApusPlacement
import ApusPrimitives
import ApusSecurity
import ApusSites
import ServiceLifecycle

/// Copies the changes of the catalog from the other sites. Of two changes to one product, the later one wins as a whole.
struct SiteCatalog: Sendable {
    /// Takes a revision, and returns one page of the changes after it.
    static let changesMethod: RPCMethod<Int64, InventoryAPI.ProductList> = RPCMethod("shop.SiteCatalog.Changes", .safe)
    /// Returns whether the site has ever been in contact with another. If not, it may have only the sample products.
    static let isSharedMethod: RPCMethod<NoContent, Bool> = RPCMethod("shop.SiteCatalog.IsShared", .safe)
    private static let interval: Duration = .milliseconds(500)
    private static let timeout: Duration = .seconds(10)

    let siteName: String
    let database: any SQLDatabase
    let clock: WallClock

    func serve(in app: ComponentContext, at site: LocalSite) {
        app.inFirstPartition {
            app.serve(Self.changesMethod) { InventoryAPI.ProductList(products: try await changes(after: $0)) }
            app.serve(Self.isSharedMethod) { _ in
                try await !database.query("SELECT 1 FROM stock_ledger LIMIT 1").isEmpty
            }
        }
        let fetching: [any Service] = site.others.map { other in
            site.loop("replicating the catalog of \(other)", every: Self.interval, in: app) {
                guard site.reachable.contains(other) else { return }
                try await catchUp(with: other) { revision in
                    try await Deadline.within(Self.timeout) {
                        try await site.network.call(Self.changesMethod, revision, at: other).products
                    }
                }
            }
        }
        // Commands such as `shop products` write to the database from another process, which cannot notify this one.
        let lastRevision: Locked<Int64> = Locked(0)
        let check = PeriodicWork(name: "checking the catalog for changes", pause: { Self.interval }, logger: app.logger)
        {
            let revision: Int64 = try await database.query("SELECT COALESCE(MAX(revision), 0) FROM products")[0].decode(
                at: 0)
            let previous: Int64 = lastRevision.withLock { exchange(&$0, with: revision) }
            if revision != previous { site.activity.record() }
        }
        app.run(fetching + [check])
    }

    func changes(after revision: Int64) async throws -> [Product] {
        try await database.read { try ProductTable.changes(after: revision, $0) }
    }

    func catchUp(with other: String, fetch: (Int64) async throws -> [Product]) async throws {
        while true {
            let page = try await fetch(database.read { try ProductTable.cursor(in: other, $0) })
            guard !page.isEmpty else { return }
            try await database.transaction { connection in
                try merge(page, connection)
                try ProductTable.moveCursor(in: other, past: page, connection)
            }
        }
    }

    /// Gives each accepted change a local revision, so that it reaches this site's partitions and the remaining sites.
    private func merge(_ page: [Product], _ connection: any SQLConnection) throws {
        let stored: [Product?] = try connection.query(each: page) {
            "SELECT \(Product.versionedColumns) FROM products WHERE id = \($0.id)"
        }.map { try $0.first.map(Product.init) }
        var accepted: [Product] = zip(page, stored).filter { Self.isLater($0, than: $1) }.map(\.0)
        let first = try ProductTable.nextRevision(now: clock.milliseconds, connection)
        for index in accepted.indices { accepted[index].version?.revision = first + Int64(index) }
        try ProductTable.store(accepted, connection)
        // After a restore, this site's share of a product can arrive before the product.
        let new: [String] = zip(page, stored).filter { $1 == nil }.map(\.0.id)
        for (id, ledger) in try StockLedger.read(connection, among: new) {
            try ledger.showShare(of: id, at: siteName, connection)
        }
    }

    private static func isLater(_ product: Product, than stored: Product?) -> Bool {
        // The content breaks a tie in the same way at every site.
        func rank(_ product: Product) -> (Int64, Int, Money, String, String, Int64) {
            (
                product.version?.changedAt ?? 0, product.withdrawn == true ? 1 : 0, product.price, product.name,
                product.description, product.version?.position ?? 0
            )
        }
        guard let stored else { return true }
        return product.version?.changedAt != 0 && rank(product) > rank(stored)
    }
}
