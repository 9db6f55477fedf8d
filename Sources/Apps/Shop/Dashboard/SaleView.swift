/// What the page of a sale shows, in words: the names are those of its template.
struct SaleView: Sendable {
    struct Product: Sendable {
        let stock: InventoryAPI.Stock
        let total: Int64
    }

    /// An auditor that has completed no round for this many milliseconds is shown as not running.
    private static let maxSilence: Int64 = 5_000

    let cards: [DashboardView.Queue]
    let products: [Product]
    let breaches: [String]
    let health: String
    let summary: String

    init(_ status: SaleStatus, now: Int64) {
        // The scarce ones first.
        products = (status.stock ?? []).sorted { $0.available < $1.available }.map {
            Product(stock: $0, total: $0.available.adding($0.reserved).adding($0.sold))
        }
        guard let orders = status.orders else {
            (cards, breaches, health, summary) = ([], [], "bad", "The order service is not responding")
            return
        }
        breaches = orders.audit.breaches.map(\.description)
        let isAuditing = orders.audit.checkedAt.map { now - $0 < Self.maxSilence } ?? false
        health = breaches.isEmpty && isAuditing ? "good" : "bad"
        summary =
            !breaches.isEmpty
            ? "The books do not agree" : isAuditing ? "The books agree" : "The books are not being checked"
        cards = [
            .init(
                title: "Queue", place: "at most \(orders.limit) open orders",
                figures: [
                    .init(label: "open orders", value: orders.open, isBad: orders.open >= orders.limit),
                    .init(label: "wait in seconds", value: ((orders.next?.waitMilliseconds ?? 0) + 999) / 1000),
                ], problem: nil),
            .init(
                title: "Rate", place: "confirmed or cancelled",
                figures: [.init(label: "orders a second", value: orders.perSecond)],
                problem: nil),
            .init(
                title: "Auditor", place: "since this instance started",
                figures: [
                    .init(label: "orders checked", value: orders.audit.orders),
                    .init(label: "breaches", value: breaches.count, isBad: !breaches.isEmpty),
                ], problem: nil),
        ]
    }
}
