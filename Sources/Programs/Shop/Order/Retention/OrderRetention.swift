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
    let stores: [OrderStore]
    let carts: Peer
    let inventory: Peer
    let payments: Peer
    let clock: WallClock

    var interval: Duration { min(max(period / 10, .seconds(1)), .seconds(60)) }

    func pass() async throws {
        let now: Int64 = clock.milliseconds
        let cutoff: Int64 = now - period.components.seconds * 1000
        var next: String? = ""
        while let after = next, !stores.contains(where: \.isMoving) {
            next = try await removePage(.init(after: after, before: Identifiers.first(at: cutoff)), cutoff: cutoff)
        }
        for store in stores { try await store.removeUnpaid(notedBefore: min(cutoff, now - Self.unpaidWindow)) }
    }

    /// Returns the ID after which the next page begins, or nil after the last one.
    private func removePage(_ bounds: WorkingRecords.Bounds, cutoff: Int64) async throws -> String? {
        async let cartPage: WorkingRecords.Page = carts.call(CartRPC.records, bounds)
        let pages: [WorkingRecords.Page] = try await [inventory.call(InventoryRPC.records, bounds), cartPage]
        // Both pages are complete only up to this ID.
        let next: String? = pages.compactMap(\.next).min()
        let reservations: [String: WorkingRecords.Record] = Self.records(of: pages[0], upTo: next)
        let checkouts: [String: WorkingRecords.Record] = Self.records(of: pages[1], upTo: next)
        let ids: [String] = Set(reservations.keys).union(checkouts.keys).sorted()
        guard !ids.isEmpty else { return next }

        var balances: [String: Int64] = [:]
        let ledger: [AuditExcerpt.LedgerEntry] = try await payments.call(PaymentRPC.ledger, ids)
        for entry in ledger { balances[entry.orderID, default: 0].add(entry.amount) }
        let removed: [String] = try await withThrowingTaskGroup(of: [String].self) { [balances] tasks in
            for store in stores {
                tasks.addTask {
                    let orders: [ExpiredOrder] = try await store.expiredOrders(among: ids, endedBefore: cutoff).filter {
                        $0.agrees(
                            reservation: reservations[$0.id], checkout: checkouts[$0.id], balance: balances[$0.id] ?? 0)
                    }
                    guard !orders.isEmpty, try await store.removeRecords(of: orders) else { return [] }
                    return orders.map(\.id)
                }
            }
            return try await tasks.reduce(into: [String]()) { $0 += $1 }
        }
        guard !removed.isEmpty else { return next }
        async let cartCount: Int = carts.call(CartRPC.removeRecords, removed.compactMap { checkouts[$0] })
        _ = try await inventory.call(InventoryRPC.removeRecords, removed.compactMap { reservations[$0] })
        _ = try await cartCount
        return next
    }

    private static func records(of page: WorkingRecords.Page, upTo last: String?) -> [String: WorkingRecords.Record] {
        // A damaged ID would make the payment service reject the whole page.
        let records: [WorkingRecords.Record] = page.records.filter {
            $0.orderID <= (last ?? $0.orderID) && Identifiers.isRecordID($0.orderID)
        }
        return Dictionary(zip(records.map(\.orderID), records)) { first, _ in first }
    }
}
