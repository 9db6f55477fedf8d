import ApusApp
import ApusCRDT
import ApusChannels
import ApusConsistency
import ApusPlacement
import ApusSites

/// This site's copy of the stock ledgers, which it keeps consistent with the rows of the products.
struct SiteStock: Sendable {
    typealias Entries = ORMap<String, PNCounter>
    typealias Snapshot = (rows: [String: CatalogRow], ledgers: [String: StockLedger])
    /// Returns an entry of the ledger, and the units to add to it.
    typealias Decision = @Sendable (StockLedger, CatalogRow, any SQLConnection) throws -> (entry: String, units: Int64)

    /// Concurrent transactions share their commits.
    private static let maxConcurrentChanges: Int = 50

    let store: CRDTStore<Entries>
    private let name: String
    private let database: any SQLDatabase

    /// - Parameter onMerge: is called with each product whose ledger arrives from another site.
    init(_ app: ComponentContext, at site: LocalSite, onMerge: @escaping @Sendable (String) -> Void) {
        name = site.name
        database = app.database
        store = app.store(at: site) { [logger = app.logger] product, entries, incoming, change in
            let supplied = StockLedger(entries).entries[site.name] ?? 0
            entries.merge(incoming)
            let ledger = StockLedger(entries)
            // Only a restored site receives its own supply. A change pending in the backup must not count twice.
            if ledger.entries[site.name] ?? 0 != supplied,
                try change.connection.execute(PendingStock.deletion(for: product)) > 0
            {
                logger.warning("dropped a pending stock change after a restore", metadata: ["product": "\(product)"])
            }
            try ledger.apply(to: product, at: site.name, change.connection)
            onMerge(product)
        }
    }

    func read(_ ids: [String]) async throws -> Snapshot {
        try await database.read {
            (try CatalogRow.read(ids, $0), try StockLedger.read($0, among: ids))
        }
    }

    /// Enters this site into the ledgers of the products that had stock before the data became a site.
    func enterExistingStock() async throws {
        let rows = try await database.query(
            """
            SELECT id FROM products WHERE (initial > 0 OR id IN (SELECT product_id FROM stock_loans WHERE lent > 0))
                AND NOT EXISTS (SELECT 1 FROM stock_ledger WHERE product_id = products.id AND entry = \(name))
            """)
        try await change(rows.map { try $0.decode(at: 0) }) { _, _, _ in (name, 0) }
    }

    /// Enters this site into the ledgers of these products, so that it can receive units, and corrects rows that differ from them.
    func reconcile(_ ids: [String]) async throws -> Snapshot {
        let snapshot = try await read(ids)
        let lost = try await database.read { try StockLedger.lost($0) }
        let differing = snapshot.rows.filter { id, row in
            guard let ledger = snapshot.ledgers[id], ledger.entries[name] != nil else { return true }
            return ledger.share(of: name) - (lost[id] ?? 0) != row.supply
        }
        guard !differing.isEmpty else { return snapshot }
        try await change(Array(differing.keys)) { _, _, _ in (name, 0) }
        return try await read(ids)
    }

    /// Writes off the units of the orders that a restore has lost, also for products that have not been copied back yet.
    func writeOff(_ units: [String: Int64]) async throws {
        let known = try await database.read { try StockLedger.lost($0) }
        for (id, count) in units where count > known[id] ?? 0 {
            try await database.transaction { connection in
                try connection.execute(
                    """
                    INSERT INTO lost_stock (product_id, pieces) VALUES (\(id), \(count))
                    ON CONFLICT (product_id) DO UPDATE SET pieces = excluded.pieces WHERE excluded.pieces > lost_stock.pieces
                    """)
                try StockLedger.limitToShare(id, at: name, connection)
            }
        }
    }

    /// Moves the changes in `pending_stock` into this site's supply.
    func applyPending(_ ids: [String]) async throws {
        try await change(ids) { ledger, row, connection in
            let product = row.projected
            guard try connection.execute(PendingStock.deletion(for: product.id)) > 0 else { return (name, 0) }
            // The row's `available` hides what lost orders have taken beyond the share.
            let taken = product.reserved + product.sold + (try StockLedger.lost(connection)[product.id] ?? 0)
            return (name, taken + product.available - ledger.share(of: name))
        }
    }

    /// Adds to one entry of each product's ledger, in one transaction with the product's row.
    func change(_ ids: [String], _ decide: @escaping Decision) async throws {
        try await withWaitGroup(atMost: Self.maxConcurrentChanges) { group in
            for id in ids { try await group.go { try await changeLedger(of: id, decide) } }
        }
    }

    private func changeLedger(of id: String, _ decide: @escaping Decision) async throws {
        try await store.update(id, .eventual) { entries, change in
            let connection = change.connection
            guard let row = try CatalogRow.read([id], connection)[id] else {
                throw InventoryService.noSuchProduct
            }
            let ledger = StockLedger(entries)
            if ledger.entries[name] == nil {
                let units = try row.supply > 0 && Self.ownsStock(of: row, ledger, connection) ? row.supply : 0
                entries.update(name) { $0.add(units, at: change.replica) }
            }
            let (entry, units) = try decide(StockLedger(entries), row, connection)
            if units != 0 { entries.update(entry) { $0.add(units, at: change.replica) } }
            try StockLedger(entries).apply(to: id, at: name, connection)
        }
    }

    /// Returns whether a row's units are real. Every new database has the sample stock, which must count only once.
    private static func ownsStock(of row: CatalogRow, _ ledger: StockLedger, _ connection: any SQLConnection) throws
        -> Bool
    {
        if row.version?.changedAt != 0, !Catalogue.entries.contains(where: { $0.id == row.product.id }) { return true }
        // An empty site may be listed first by mistake.
        return try SiteMark.read(connection)?.isFirst == true
            && (ledger.supply == 0 || row.product.reserved + row.product.sold > 0)
    }
}

extension StockLedger {
    fileprivate init(_ entries: SiteStock.Entries) { self.init(entries: entries.values.mapValues(\.value)) }
}
