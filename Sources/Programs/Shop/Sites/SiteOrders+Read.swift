import ApusApp
import ApusPrimitives
import ApusSites

extension SiteOrders {
    /// Like `OrderService.orders`, but includes the orders of all sites.
    func orders(of user: String, limit: Int, after cursor: String?) async throws -> OrderService.Page {
        var last: String?
        if let id = cursor.flatMap(Identifiers.recordID) { last = try await copy(id, of: user)?.order.id }
        if last == nil { last = try await service.last(of: cursor, user) }
        let copied = try await copies.foreign(of: user, where: last.map { "id < \($0)" } ?? "1 = 1", limit: limit + 1)
        let own = try await service.store.orders(of: user, before: last, limit: limit + 1)
        let all = copied.map(\.order) + own.filter { order in !copied.contains { $0.order.id == order.id } }
        return OrderService.Page(first: limit, of: all.sorted { $0.id > $1.id })
    }

    /// As `OrderService.order`. A copy has no steps and no address.
    func order(_ id: String, of user: String, waiting wait: Duration) async throws -> OrderAPI.OrderResponse {
        let time: TimeSource = .continuous
        let limit = time.now() + wait
        if try await service.store.order(id, of: user) == nil, try await copy(id, of: user) == nil {
            await replica.catchUp()
        }
        while let copy = try await copy(id, of: user) {
            guard copy.stage == .pending, time.now() < limit else {
                let refund: Refund? = copy.stage == .duplicate ? Refund(status: .done) : nil
                return .init(OrderRecord(order: copy.order, refund: refund), steps: [], site: copy.home)
            }
            // Only the copy is polled from here on, so the partition pass is no longer needed.
            PartitionPass.current?.end()
            try await time.sleep(for: OrderScan.interval)
        }
        // The order is read from the database, because a confirmed order may since have been refunded as a duplicate.
        var view: OrderAPI.OrderResponse = try await service.storedOrder(
            id, of: user, waiting: max(.zero, limit - time.now()))
        view.site = site.name
        return view
    }

    private func copy(_ id: String, of user: String) async throws -> OrderCopy? {
        try await copies.foreign(of: user, where: "id = \(id)").first
    }
}
