import ApusApp
import ApusPlacement

/// An excerpt of one site's replicated rows: its stock ledgers, and its copies of the orders of all sites.
struct SiteExcerpt: Sendable {
    let name: String
    var ledgers: [String: StockLedger] = [:]
    var writtenOff = AuditExcerpt.Quantities()
    var copies: [String: OrderCopy] = [:]
    /// The IDs of this site's own orders that it lost in a restore, and knows only from other sites.
    var lost: Set<String> = []

    /// Returns nil for the data of a standalone shop. Only the first partition has these rows.
    static func read(_ page: ShopAudit.Page, of snapshot: AuditSnapshot) async throws -> SiteExcerpt? {
        var found: SiteExcerpt?
        for database in snapshot.databases
        where database.stored.schema.partition == 1 && database.tables.contains("shop_site") {
            found = try await database.read { [known = found] connection -> SiteExcerpt? in
                guard let mark = try SiteMark.read(connection) else { return known }
                var excerpt: SiteExcerpt = known ?? SiteExcerpt(name: mark.name)
                switch page {
                case .stock where database.part == .inventory:
                    excerpt.ledgers = try StockLedger.read(connection)
                    excerpt.writtenOff = try StockLedger.lost(connection)
                case .orders(let range) where database.part == .order:
                    try excerpt.readCopies(where: range.condition(on: ["id"]), connection)
                case .keys(let range) where database.part == .order:
                    try excerpt.readCopies(where: AuditSnapshot.keyCondition(of: range), connection)
                default: break
                }
                return excerpt
            }
        }
        return found
    }

    private mutating func readCopies(where condition: SQLQuery, _ connection: any SQLConnection) throws {
        for row in try connection.query("SELECT content, is_lost FROM order_copies WHERE \(condition)") {
            let copy = try OrderCopies.decoded(row.decode(at: 0))
            copies[copy.order.id] = copy
            if try row.decode(at: 1, as: Int64.self) != 0 { lost.insert(copy.order.id) }
        }
    }

    var notes: [Discrepancy] {
        lost.compactMap { copies[$0] }.map {
            let state = $0.stage == .abandoned ? "of unknown outcome" : $0.order.status.rawValue
            return Discrepancy(
                subject: "order \($0.order.id) (\(state), \(Money($0.order.total).text(in: $0.order.currency)))",
                text: "\(name) lost it in a restore and has a copy back; its payment is in no ledger")
        }
    }
}

/// Observes a `ShopAudit`, and collects what concerns sites.
struct SiteFindings: Sendable {
    /// The site of each location, or nil for a standalone shop.
    private(set) var names: [String?] = []
    private(set) var notes = FindingList()
    /// The checks between sites, or nil for one location.
    private(set) var between: SitesAudit?

    /// - Parameter gone: as in `SitesAudit.init`.
    mutating func add(_ page: ShopAudit.Page, _ audited: [AuditExcerpt], of all: [AuditSnapshot], gone: [String])
        async throws
    {
        if case .keys = page, between == nil { return }
        var sites: [SiteExcerpt?] = []
        for snapshot in all { sites.append(try await SiteExcerpt.read(page, of: snapshot)) }
        var excerpts: [SitesAudit.Excerpt] = []
        for case (let own, let site?) in zip(audited, sites) { excerpts.append((own, site)) }
        switch page {
        case .stock:
            names = sites.map { $0?.name }
            notes = FindingList()
            guard all.count > 1 else { return }
            if let index = names.firstIndex(of: nil) {
                throw AppError("\(all[index].location) is not the data of a site")
            }
            between = try SitesAudit(excerpts, gone: gone)
        case .orders:
            notes.add(excerpts.flatMap(\.site.notes), to: .copies)
            between?.add(excerpts)
        case .keys: between?.addKeys(excerpts)
        }
    }
}
