import ApusApp
import ApusSecurity

/// Removes the working records of orders that ended longer ago than `--retention`.
///
/// Each pass goes through the old checkouts and reservations that still exist. So it needs no stored position, completes what a
/// crash has interrupted, and steps over the orders that it must keep. Any number of instances may run it concurrently.
struct OrderRetention: Sendable {
    /// The milliseconds for which unpaid orders must be kept, for the limit `max_unpaid_per_hour`.
    private static let unpaidWindow: Int64 = 3_600_000

    let period: Duration
    let store: OrderStore
    let carts: Peer
    let inventory: Peer
    let payments: Peer
    let clock: WallClock

    var interval: Duration { min(max(period / 10, .seconds(1)), .seconds(60)) }

    func pass() async throws {
        let now: Int64 = clock.milliseconds
        let cutoff: Int64 = now - period.components.seconds * 1000
        var next: String? = ""
        while let after = next, !store.isMoving {
            next = try await removePage(.init(after: after, before: Identifiers.first(at: cutoff)), cutoff: cutoff)
        }
        try await store.removeUnpaid(notedBefore: min(cutoff, now - Self.unpaidWindow))
    }

    /// Returns the ID after which the next page begins, or nil after the last one.
    private func removePage(_ bounds: WorkingRecords.Bounds, cutoff: Int64) async throws -> String? {
        async let cartCall: WorkingRecords.Page = carts.call(CartRPC.records, bounds)
        let inventoryPage: WorkingRecords.Page = try await inventory.call(InventoryRPC.records, bounds)
        let cartPage: WorkingRecords.Page = try await cartCall
        // Both pages are complete only up to this ID.
        let next: String? = [inventoryPage, cartPage].compactMap(\.next).min()
        // A damaged ID would make the payment service reject the whole page.
        func isUsable(_ record: WorkingRecords.Record) -> Bool {
            record.orderID <= (next ?? record.orderID) && Identifiers.isRecordID(record.orderID)
        }
        let reservations: [WorkingRecords.Record] = inventoryPage.records.filter(isUsable)
        let checkouts: [WorkingRecords.Record] = cartPage.records.filter(isUsable)
        let ids: [String] = Set((reservations + checkouts).map(\.orderID)).sorted()
        guard !ids.isEmpty else { return next }
        let ledger: [AuditExcerpt.LedgerEntry] = try await payments.call(PaymentRPC.ledger, ids)
        var excerpt = try await AuditExcerpt.endedOrders(of: ids, before: cutoff, in: store.database)
        excerpt.reservations = reservations
        excerpt.checkouts = checkouts
        excerpt.ledger = ledger
        let sound: [String] = Self.ordersWithoutFindings(in: excerpt)
        guard !sound.isEmpty, try await store.removeRecords(of: sound, refunded: Set(excerpt.refunds.keys)) else {
            return next
        }
        let removed: Set<String> = Set(sound)
        async let cartCount: Int = carts.call(CartRPC.removeRecords, checkouts.filter { removed.contains($0.orderID) })
        _ = try await inventory.call(InventoryRPC.removeRecords, reservations.filter { removed.contains($0.orderID) })
        _ = try await cartCount
        return next
    }

    /// Returns the orders that pass the audit. The records of the others stay, as evidence.
    private static func ordersWithoutFindings(in records: AuditExcerpt) -> [String] {
        var excerpt: AuditExcerpt = records
        let orders: [String: AuditExcerpt.Order] = excerpt.ordersByID
        // An interrupted pass may have removed a record of any order whose saga is gone.
        for part in [ShopPart.cart, .inventory] { excerpt.watermarks[part] = orders.keys.max() }
        let checks: [[Discrepancy]] = [
            excerpt.checkSagas(orders), excerpt.checkRefunds(orders, isPartitioned: false),
            excerpt.checkReservations(orders), excerpt.checkMoney(orders), excerpt.checkCheckouts(orders),
        ]
        return Set(orders.keys).subtracting(checks.joined().map(\.recordID)).sorted()
    }
}
