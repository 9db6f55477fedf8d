import ApusApp
import ApusConsole

extension SaleStatus {
    /// An auditor that has completed no round for this many milliseconds is shown as not running.
    private static let maxSilence: Int64 = 15_000

    /// - Parameter now: in milliseconds since 1970.
    /// - Parameter isPublic: leaves out the auditor's findings, which name orders and their amounts.
    func page(now: Int64, isPublic: Bool) -> ConsolePage {
        // The inventory limits the list. Scarce products come first.
        let products: [HTML] = (stock ?? []).sorted { $0.available < $1.available }.map { stock in
            let counts = [("available", stock.available), ("reserved", stock.reserved), ("sold", stock.sold)]
            let facts = HTML.facts(
                counts.map { ($0.0, String($0.1), .plain) } + [("queued", String(stock.waiting), .plain)])
            let total = stock.available.adding(stock.reserved).adding(stock.sold)
            return .tile(
                stock.name,
                "<meter aria-label='available' max='\(String(total))' value='\(String(stock.available))'></meter>\(facts)"
            )
        }
        let orders =
            orders.map { Self.html($0, now: now, isPublic: isPublic) }
            ?? .notice("The order service is not responding", .bad)
        return ConsolePage(
            title: "Sale", refresh: .milliseconds(500),
            content: "\(orders)\(HTML.tiles("Stock", products, whenEmpty: "The inventory is not responding."))")
    }

    private static func html(_ orders: Orders, now: Int64, isPublic: Bool) -> HTML {
        let breaches = orders.audit.breaches.map { HTML.remark($0.description, .bad) }
        let isAuditing = orders.audit.checkedAt.map { now - $0 < maxSilence } ?? false
        let summary: HTML =
            !breaches.isEmpty
            ? .notice("Reconciliation failed", .bad)
            : isAuditing ? .notice("Reconciliation passed", .good) : .notice("Reconciliation is not running", .bad)
        let queue = HTML.facts([
            ("open orders", String(orders.open), orders.open >= orders.limit ? .bad : .plain),
            ("wait in seconds", String(((orders.next?.waitMilliseconds ?? 0) + 999) / 1000), .plain),
        ])
        let audit = HTML.facts([
            ("orders checked", String(orders.audit.orders), .plain),
            ("findings", String(breaches.count), breaches.isEmpty ? .plain : .bad),
        ])
        let tiles: [HTML] = [
            .tile("Queue", caption: "at most \(orders.limit) open orders", queue),
            .tile(
                "Throughput", caption: "confirmed or cancelled",
                .facts([("orders per second", String(orders.perSecond), .plain)])),
            .tile("Auditor", caption: "since this instance started", audit),
        ]
        let warning: HTML = .notice("A partition is not responding, so its orders are not counted", .warning)
        return
            "\(if: orders.partial == true, warning)\(summary)\(isPublic ? [] : breaches)\(HTML.tiles("Orders", tiles, whenEmpty: ""))"
    }
}
