import ApusApp
import ApusConsistency
import ApusPlacement

/// The row that binds a database to its site. Under another name, or none, it would sell other sites' stock.
struct SiteMark: Decodable, Sendable, Equatable {
    let name: String
    /// Whether it was listed first in the site file when it became a site.
    let isFirst: Bool

    fileprivate static let migration = SQLMigration(
        "mark", group: "shop-site",
        statements: ["CREATE TABLE shop_site (name TEXT PRIMARY KEY, is_first BIGINT NOT NULL)"])

    /// Returns nil for the data of a standalone shop.
    static func read(at site: StoredDatabase, _ connection: any SQLConnection) throws -> SiteMark? {
        try site.tables(connection).contains("shop_site") ? read(connection) : nil
    }

    static func read(_ connection: any SQLConnection) throws -> SiteMark? {
        try connection.queryOne("SELECT name, is_first FROM shop_site", as: SiteMark.self)
    }

    /// - Throws: `AppError` if the data does not belong to the site `choice`.
    static func check(_ site: StoredDatabase, against choice: SiteChoice?) async throws {
        try await site.database.read { connection in
            if let mark = try read(at: site, connection) {
                guard mark.name != choice?.name else { return }
                throw AppError("\(site) has the data of the site \(mark.name); start it with --site \(mark.name)")
            }
            guard let choice, !choice.isFirst, let table = ShopPart(rawValue: site.schema.name)?.tableOfCustomers,
                try connection.queryOne("SELECT 1 FROM \(raw: table) LIMIT 1") != nil
            else { return }
            throw AppError(
                "\(site) has the data of a shop that is no site yet; list \(choice.name) first in \(choice.file), "
                    + "or start it on an empty directory")
        }
    }

    /// Adds the row, unless it is there.
    static func write(_ choice: SiteChoice, to database: any SQLDatabase) async throws {
        try await database.transaction { connection in
            guard try read(connection) == nil else { return }
            try connection.execute(
                "INSERT INTO shop_site (name, is_first) VALUES (\(choice.name), \(choice.isFirst ? 1 : 0))")
        }
    }
}

extension ShopPart {
    /// The tables that the component needs as a part of a site. They stay empty in a standalone shop.
    var siteMigrations: [SQLMigration] {
        let marks: [SQLMigration] = [SiteMark.migration] + SiteMark.tlsMigrations
        let copies: [SQLMigration] = marks + SiteRecords.migrations
        return switch self {
        case .user: copies + [SiteUsers.migration]
        case .auth: copies
        case .inventory: copies + [StockLedger.migration]
        case .order: copies + [OrderCopies.migration]
        case .cart, .payment: marks
        case .mail, .dashboard: []
        }
    }

    /// The tables of `siteMigrations`, for the `local` of a partitioned component. Only partition 1 has rows in them.
    var siteTables: [String] {
        switch self {
        case .inventory: ["shop_site", "apus_crdt_values", "stock_ledger", "lost_stock"]
        case .order: ["shop_site", "apus_crdt_values", "order_copies", "lost_lines"]
        default: ["shop_site"]
        }
    }

    /// The table that has rows once the service has had customers.
    fileprivate var tableOfCustomers: String? {
        [.user: "users", .cart: "carts", .inventory: "reservations", .order: "orders"][self]
    }
}

extension StoredDatabase {
    /// Returns whether the data belongs to a site, whose stock changes only through its ledger.
    func hasSharedSupply() async throws -> Bool {
        try await database.read { try SiteMark.read(at: self, $0) != nil }
    }
}
