import ApusApp
import ApusPlacement

/// Checks that the data of all sites agree with each other, one range of orders at a time. `AuditReport` checks each site.
struct SitesAudit: Sendable {
    typealias Excerpt = (records: AuditExcerpt, site: SiteExcerpt)

    /// A note for each order that would be lost with its site.
    private(set) var notes = FindingList()
    private var orderFindings = FindingList()
    private let all: [Excerpt]
    private let hasAll: Bool
    /// The ledger of each product, with each entry as its author has it.
    private var ledgers: [String: StockLedger] = [:]
    private var ordered: AuditExcerpt.Quantities = [:]
    private var lostUnits: [String: AuditExcerpt.Quantities] = [:]

    /// - Parameters:
    ///   - stock: the stock of each site.
    ///   - gone: the sites whose data no longer exists. The other sites' copies count for them.
    /// - Throws: `AppError` unless the sites are different, and include all that their ledgers name.
    init(_ stock: [Excerpt], gone: [String] = []) throws {
        all = stock
        hasAll = gone.isEmpty
        let names = all.map(\.site.name)
        guard Set(names).count == names.count else {
            throw AppError("a site is given twice: \(names.joined(separator: ", "))")
        }
        for (_, site) in all {
            for (product, ledger) in site.ledgers {
                for (entry, units) in ledger.entries {
                    let author = StockLedger.author(of: entry)
                    guard names.contains(author) || gone.contains(author) else {
                        throw AppError("the site \(author) is missing; add it with --with, or name it with --gone")
                    }
                    guard author == site.name || !names.contains(author) else { continue }
                    ledgers[product, default: StockLedger()].entries.merge([entry: units], uniquingKeysWith: max)
                }
            }
        }
    }

    var text: String {
        let available: [AuditExcerpt.Quantities] = all.map {
            Dictionary($0.records.products.map { ($0.id, $0.available) }) { $1 }
        }
        let rows: [(id: String, numbers: [Int64])] = ledgers.sorted { $0.key < $1.key }.map { product, ledger in
            let known = all.reduce(Int64(0)) { $0.adding($1.site.ledgers[product]?.share(of: $1.site.name) ?? 0) }
            let atSites: [Int64] = available.map { $0[product] ?? 0 }
            return (product, [ledger.supply, ordered[product] ?? 0] + atSites + [ledger.supply.subtracting(known)])
        }
        let columns: [String] =
            ["supplied", "ordered"] + all.map { "at \($0.site.name)" } + [hasAll ? "on the way" : "elsewhere"]
        return "Stock of all sites\n" + AuditReport.stockTable(columns: columns, ordered: ordered, rows: rows)
    }

    /// The findings, which are only valid once all ranges have been added.
    var findings: FindingList {
        var findings = orderFindings
        findings.add(checkStock(), to: .stock)
        return findings
    }

    /// Checks each site's excerpt of the same range of order IDs, and adds them to the totals.
    mutating func add(_ excerpts: [Excerpt]) {
        for order in Self.sold(in: excerpts) {
            ordered.add(order.quantities)
            for (_, site) in excerpts where site.lost.contains(order.id) {
                lostUnits[site.name, default: [:]].add(order.quantities)
            }
        }
        for (records, site) in excerpts {
            let uncopied = records.orders.filter { order in
                !excerpts.contains { $0.site.name != site.name && $0.site.copies[order.id] != nil }
            }
            notes.add(
                uncopied.map { .init(subject: "order \($0.id)", text: "only \(site.name) has it yet") }, to: .copies)
        }
        orderFindings.add(Self.checkCopies(in: excerpts), to: .copies)
    }

    /// Checks each site's excerpt of the same range of Idempotency-Keys.
    mutating func addKeys(_ excerpts: [Excerpt]) {
        let confirmed: [AuditExcerpt.Order] = Self.sold(in: excerpts).filter { $0.status == "confirmed" }
        orderFindings.add(AuditExcerpt(orders: confirmed).checkKeys(), to: .keys)
    }

    /// Returns each order whose units count as sold once, sorted by ID.
    private static func sold(in excerpts: [Excerpt]) -> [AuditExcerpt.Order] {
        var sold: [AuditExcerpt.Order] = []
        for (records, site) in excerpts {
            sold += records.soldOrders.filter { !site.lost.contains($0.id) }
            sold += site.lost.compactMap { site.copies[$0] }.filter(\.isSold).map(AuditExcerpt.Order.init)
        }
        let names = excerpts.map(\.site.name)
        let orphans = excerpts.flatMap(\.site.copies.values).filter { !names.contains($0.home) }
        // The latest stage counts, because a refund may not have been replicated to every site.
        let latest = Dictionary(orphans.map { ($0.order.id, $0) }) { $0.stage < $1.stage ? $1 : $0 }
        sold += latest.values.filter(\.isSold).map(AuditExcerpt.Order.init)
        return sold.sorted { $0.id < $1.id }
    }

    private func checkStock() -> [Discrepancy] {
        var found: [Discrepancy] = []
        for (product, units) in ordered.sorted(by: <) where units > ledgers[product]?.supply ?? 0 {
            let text = "is oversold: \(units) were ordered of \(ledgers[product]?.supply ?? 0)"
            found.add("product \(product)", text)
        }
        for (records, site) in all {
            for product in records.products {
                let own = site.ledgers[product.id] ?? StockLedger()
                // A site that has never been ready sells nothing.
                guard own.entries[site.name] != nil else { continue }
                let (subject, lost) = ("product \(product.id) at \(site.name)", site.writtenOff[product.id] ?? 0)
                let due = lostUnits[site.name]?[product.id] ?? 0
                var held = product.initial.adding(lost)
                // Lost orders of unknown outcome may have asked for more than the site had.
                if product.available == 0, held > own.share(of: site.name) {
                    held = max(own.share(of: site.name), product.initial.adding(min(lost, due)))
                }
                if held != own.share(of: site.name) {
                    found.add(subject, "its share is \(own.share(of: site.name)), but it counts \(held)")
                } else if let share = ledgers[product.id]?.share(of: site.name), held > share {
                    found.add(subject, "counts \(held), but the sites have given it only \(share)")
                }
                if lost < due { found.add(subject, "lost orders bought \(due), but only \(lost) are written off") }
            }
        }
        return found
    }

    /// A copy may lag behind its order. It is ahead only in the last step of a refund.
    private static func checkCopies(in all: [Excerpt]) -> [Discrepancy] {
        var found: [Discrepancy] = []
        for (records, home) in all {
            let own = records.ordersByID
            // The snapshot of a running site is from another moment.
            for (_, site) in all where records.ordersLeftOut == nil {
                for (id, copy) in site.copies.sorted(by: { $0.key < $1.key })
                where copy.home == home.name && !home.lost.contains(id) {
                    guard let order = own[id] else {
                        found.add("order \(id)", "is known at \(site.name), but not at its home \(home.name)")
                        continue
                    }
                    let status = copy.order.status.rawValue
                    let lags = copy.stage == .pending || (copy.stage == .confirmed && records.isRefunded(order))
                    let leads = copy.stage > .confirmed && records.refunds[id]?.isOpen == true
                    if status != order.status, !lags, !leads {
                        found.add(
                            "order \(id)", "is \(status) at \(site.name), and \(order.status) at its home \(home.name)")
                    }
                }
            }
        }
        return found
    }
}

extension AuditExcerpt.Order {
    fileprivate init(_ copy: OrderCopy) {
        let order = copy.order
        self.init(
            id: order.id, userID: order.userID, status: order.status.rawValue, total: order.total,
            currency: order.currency,
            idempotencyKey: copy.key, lineTotal: order.total,
            quantities: Dictionary(order.lines.map { ($0.productID, $0.quantity) }, uniquingKeysWith: +))
    }
}
