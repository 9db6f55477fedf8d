import ApusApp
import ApusSecurity

/// Removes the working records of orders that ended longer ago than `--retention`.
///
/// Each pass goes through the old checkouts and reservations that still exist. So it needs no stored position, completes what a
/// crash has interrupted, and steps over the orders that it must keep. The sagas expire by themselves after the same period.
struct OrderRetention: Sendable {
    /// The milliseconds for which unpaid orders must be kept, for the limit `max_unpaid_per_hour`.
    private static let unpaidWindow: Int64 = 3_600_000

    let period: Duration
    let store: OrderStore
    let carts: Peer
    let inventory: Peer
    let payments: Peer
    let clock: WallClock

    func pass() async throws {
        let now: Int64 = clock.milliseconds
        let cutoff: Int64 = now - period.components.seconds * 1000
        var next: String? = ""
        while let after = next {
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
        guard !sound.isEmpty else { return next }
        try await store.removePlaces(of: sound)
        let removed: Set<String> = Set(sound)
        // The reservations go last, so that one which is missing beside its checkout is known to be lost.
        let taken: [WorkingRecords.Record] = checkouts.filter { removed.contains($0.orderID) }
        guard try await carts.call(CartRPC.removeRecords, taken) == taken.count else { return next }
        _ = try await inventory.call(InventoryRPC.removeRecords, reservations.filter { removed.contains($0.orderID) })
        return next
    }

    /// Returns the orders whose sagas have expired, and that pass the audit. The records of those that fail stay, as evidence.
    private static func ordersWithoutFindings(in records: AuditExcerpt) -> [String] {
        var excerpt: AuditExcerpt = records
        let orders: [String: AuditExcerpt.Order] = excerpt.ordersByID
        // An interrupted pass may have removed the checkout of any order whose saga is gone.
        excerpt.watermarks[.cart] = orders.keys.max()
        let checks: [[Discrepancy]] = [
            excerpt.checkRefunds(orders), excerpt.checkReservations(orders), excerpt.checkMoney(orders),
            excerpt.checkCheckouts(orders),
        ]
        return Set(orders.keys).subtracting(excerpt.sagas.map(\.id) + checks.joined().map(\.recordID)).sorted()
    }
}

extension OrderRetention {
    /// Declares the job of each partition, if the shop has a retention. A resharding interrupts it.
    static func schedule(in app: ComponentContext, for service: OrderService) throws {
        guard let period = try app.dependency(ShopSettings.dependency).retention else { return }
        let retention = OrderRetention(
            period: period, store: service.store, carts: service.carts, inventory: service.inventory,
            payments: service.payments, clock: app.clock)
        app.every(min(max(period / 10, .seconds(1)), .seconds(600)), "retention") { try await retention.pass() }
    }
}
