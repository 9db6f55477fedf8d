import ApusApp
import ApusPlacement
import ApusText

/// Checks that the books of all sites agree with each other; `Books` checks those of each.
struct SitesAudit {
    private let all: [(books: Books, site: SiteBooks)]
    private let hasAll: Bool
    /// By product; each entry as its author has it.
    private var ledgers: [String: StockLedger] = [:]
    /// What is confirmed, each order once, in the order of the IDs.
    private var confirmed: [Books.Order] = []

    /// - Parameter gone: sites whose data no longer exists; what the others last heard of them counts.
    /// - Throws: `AppError` unless these are the books of different sites, and of all that they name.
    init(_ books: [(place: String, books: Books)], gone: [String] = []) throws {
        all = try books.map { place, books in
            guard let site = books.site else { throw AppError("\(place) is not the data of a site") }
            return (books, site)
        }
        hasAll = gone.isEmpty
        let names = all.map(\.site.name)
        guard Set(names).count == names.count else {
            throw AppError("a site is given twice: \(names.joined(separator: ", "))")
        }
        for (books, site) in all {
            for (product, ledger) in site.ledgers {
                for (entry, pieces) in ledger.entries {
                    let author = StockLedger.author(of: entry)
                    guard names.contains(author) || gone.contains(author) else {
                        throw AppError("the site \(author) is missing; add it with --with, or name it with --gone")
                    }
                    guard author == site.name || !names.contains(author) else { continue }
                    ledgers[product, default: StockLedger()].entries.merge([entry: pieces], uniquingKeysWith: max)
                }
            }
            confirmed += books.orders.filter { $0.status == "confirmed" && !site.lost.contains($0.id) }
            confirmed += site.lost.compactMap { site.copies[$0] }.filter { $0.stage == .confirmed }.map(
                Books.Order.init)
        }
        let orphans = all.flatMap(\.site.copies.values).filter { !names.contains($0.home) && $0.stage == .confirmed }
        confirmed += Dictionary(orphans.map { ($0.order.id, Books.Order($0)) }) { first, _ in first }.values
        confirmed.sort { $0.id < $1.id }
    }

    var report: String {
        var rows = [
            ["", "supplied", "ordered"] + all.map { "at \($0.site.name)" } + [hasAll ? "on the way" : "elsewhere"]
        ]
        let ordered = ordered
        for (product, ledger) in ledgers.sorted(by: { $0.key < $1.key }) {
            let available = all.map { $0.books.products.first { $0.id == product }?.available ?? 0 }
            let known = all.reduce(Int64(0)) { $0.adding($1.site.ledgers[product]?.share(of: $1.site.name) ?? 0) }
            let numbers = [ledger.supply, ordered[product] ?? 0] + available + [ledger.supply.subtracting(known)]
            rows.append(["  " + product] + numbers.map(String.init))
        }
        return "Stock of all sites\n" + TextTable.text(rows)
    }

    /// A line for each order that would be lost with its site.
    var notes: [String] {
        all.flatMap { books, site in
            books.orders.filter { order in
                !all.contains { $0.site.name != site.name && $0.site.copies[order.id] != nil }
            }
            .map { "order \($0.id): only \(site.name) has it yet" }
        }
    }

    func discrepancies() -> [Discrepancy] { checkStock() + checkKeys() + checkCopies() }

    private var ordered: Books.Quantities { confirmed.reduce(into: [:]) { $0.add($1.quantities) } }

    private func checkStock() -> [Discrepancy] {
        var found: [Discrepancy] = []
        for (product, pieces) in ordered.sorted(by: <) where pieces > ledgers[product]?.supply ?? 0 {
            let text = "is oversold: \(pieces) were ordered of \(ledgers[product]?.supply ?? 0)"
            found.append(.init(subject: "product \(product)", text: text))
        }
        for (books, site) in all {
            for product in books.products {
                let own = site.ledgers[product.id] ?? StockLedger()
                // A site that has never been ready sells nothing.
                guard own.entries[site.name] != nil else { continue }
                let (subject, lost) = ("product \(product.id) at \(site.name)", site.lostPieces[product.id] ?? 0)
                let due = confirmed.filter { site.lost.contains($0.id) }.reduce(Int64(0)) {
                    $0.adding($1.quantities[product.id] ?? 0)
                }
                var held = product.initial.adding(lost)
                // Lost orders of unknown outcome may have asked for more than the site had.
                if product.available == 0, held > own.share(of: site.name) {
                    held = max(own.share(of: site.name), product.initial.adding(min(lost, due)))
                }
                if held != own.share(of: site.name) {
                    found.append(
                        .init(subject: subject, text: "its share is \(own.share(of: site.name)), but it counts \(held)")
                    )
                } else if let share = ledgers[product.id]?.share(of: site.name), held > share {
                    found.append(
                        .init(subject: subject, text: "counts \(held), but the sites have given it only \(share)"))
                }
                if lost < due {
                    found.append(
                        .init(subject: subject, text: "lost orders bought \(due), but only \(lost) are written off"))
                }
            }
        }
        return found
    }

    private func checkKeys() -> [Discrepancy] {
        var books = Books()
        books.orders = confirmed
        return books.checkKeys()
    }

    /// A copy may lag behind its order, but never be ahead of it.
    private func checkCopies() -> [Discrepancy] {
        var found: [Discrepancy] = []
        for (books, home) in all {
            let own = Dictionary(books.orders.map { ($0.id, $0) }) { first, _ in first }
            // The books of a running site are from another moment.
            for (_, site) in all where books.ordersLeftOut == nil {
                for (id, copy) in site.copies.sorted(by: { $0.key < $1.key })
                where copy.home == home.name && !home.lost.contains(id) {
                    guard let order = own[id] else {
                        found.append(
                            .init(
                                subject: "order \(id)",
                                text: "is known at \(site.name), but not at its home \(home.name)"))
                        continue
                    }
                    let status = copy.order.status.rawValue
                    let lags = copy.stage == .pending || (copy.stage == .confirmed && order.isDuplicate)
                    if status != order.status, !lags {
                        found.append(
                            .init(
                                subject: "order \(id)",
                                text: "is \(status) at \(site.name), and \(order.status) at its home \(home.name)"))
                    }
                }
            }
        }
        return found
    }
}

extension Books.Order {
    fileprivate init(_ copy: OrderCopy) {
        let order = copy.order
        self.init(
            id: order.id, userID: order.userID, status: order.status.rawValue, total: order.total,
            currency: order.currency,
            idempotencyKey: copy.key, lineTotal: order.total,
            quantities: Dictionary(order.lines.map { ($0.productID, $0.quantity) }, uniquingKeysWith: +))
    }
}
