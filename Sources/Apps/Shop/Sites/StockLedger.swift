import ApusSQL

/// Who may sell the pieces of one product: what each site has brought in, and what it has given to each other site.
///
/// Only the giver writes a gift, and in the transaction that takes the pieces off its own shelf. So whatever a site has heard of the
/// others, its share is its own to sell: the escrow method (O'Neil, TODS 1986).
struct StockLedger: Sendable, Equatable {
    static let migration = SQLMigration(
        "shares", group: "shop-site",
        statements: [
            "CREATE TABLE stock_ledger (product_id TEXT NOT NULL, entry TEXT NOT NULL, pieces BIGINT NOT NULL, PRIMARY KEY (product_id, entry))",
            "CREATE TABLE lost_stock (product_id TEXT PRIMARY KEY, pieces BIGINT NOT NULL)",
        ])

    /// By a site's name for its supply, and by `gift(from:to:)`.
    var entries: [String: Int64] = [:]

    static func gift(from giver: String, to taker: String) -> String { "\(giver)>\(taker)" }

    /// The site that writes an entry.
    static func author(of entry: String) -> String { String(entry.prefix { $0 != ">" }) }

    /// All that was ever brought in, at any site.
    var supply: Int64 { entries.reduce(0) { $1.key.contains(">") ? $0 : $0.adding($1.value) } }

    func given(by giver: String, to taker: String) -> Int64 { entries[Self.gift(from: giver, to: taker)] ?? 0 }

    /// What a site has available, has reserved and has sold.
    func share(of site: String) -> Int64 {
        entries.reduce(entries[site] ?? 0) { share, entry in
            if entry.key.hasPrefix(site + ">") { return share.subtracting(entry.value) }
            return entry.key.hasSuffix(">" + site) ? share.adding(entry.value) : share
        }
    }

    /// How many of its `available` pieces a site gives to one that has `theirs` and lacks `wanted` for an order.
    static func pieces(toGive available: Int64, to theirs: Int64, wanted: Int64, isLeaving: Bool) -> Int64 {
        if isLeaving { return available }
        // Not for every difference, or pieces would be on their way all the time.
        let levelling = 2 * theirs < available ? (available - theirs) / 2 : 0
        return min(available, max(wanted, levelling))
    }

    /// By product; of all, or of the one that is named.
    static func read(_ connection: any SQLConnection, of product: String? = nil) throws -> [String: StockLedger] {
        let condition: SQLQuery = if let product { "product_id = \(product)" } else { "1 = 1" }
        var ledgers: [String: StockLedger] = [:]
        for row in try connection.query("SELECT product_id, entry, pieces FROM stock_ledger WHERE \(condition)") {
            ledgers[try row.decode(at: 0), default: StockLedger()].entries[try row.decode(at: 1)] =
                try row.decode(at: 2, as: Int64.self)
        }
        return ledgers
    }

    /// The pieces of orders that this site lost when it was restored, by product.
    static func lost(_ connection: any SQLConnection) throws -> Books.Quantities {
        Dictionary(
            uniqueKeysWithValues: try connection.query("SELECT product_id, pieces FROM lost_stock").map {
                (try $0.decode(at: 0, as: String.self), try $0.decode(at: 1, as: Int64.self))
            })
    }

    /// Stores the entries, and makes the product's row show the site's share.
    func apply(to product: String, at site: String, _ connection: any SQLConnection) throws {
        for (entry, pieces) in entries.sorted(by: <) {
            try connection.execute(
                """
                INSERT INTO stock_ledger VALUES (\(product), \(entry), \(pieces))
                ON CONFLICT (product_id, entry) DO UPDATE SET pieces = excluded.pieces
                """)
        }
        try showShare(of: product, at: site, connection)
    }

    /// After a restore a site may have reserved more than its share. Pieces that come back make up for that before they are for sale.
    static func limitToShare(_ product: String, at site: String, _ connection: any SQLConnection) throws {
        try read(connection, of: product)[product]?.showShare(of: product, at: site, connection)
    }

    /// Until the site has an entry, the row is left alone.
    private func showShare(of product: String, at site: String, _ connection: any SQLConnection) throws {
        guard entries[site] != nil else { return }
        let lost: Int64 = try connection.queryValue("SELECT pieces FROM lost_stock WHERE product_id = \(product)") ?? 0
        let initial = share(of: site) - lost
        try connection.execute(
            """
            UPDATE products SET initial = CASE WHEN reserved + sold > \(initial) THEN reserved + sold ELSE \(initial) END,
                available = CASE WHEN reserved + sold > \(initial) THEN 0 ELSE \(initial) - reserved - sold END
            WHERE id = \(product)
            """)
    }
}
