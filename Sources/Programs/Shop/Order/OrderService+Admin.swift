import ApusApp

/// The operations of the merchant, the operator and the dashboard.
extension OrderService {
    /// Returns the latest orders of all users, without user data.
    func recent(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for order in try await store.recent(limit: limit) where store.serves(order.userID) {
            orders.append(RecentOrder(order, saga: try await sagaStatus(of: order)))
        }
        return RecentOrders(orders: orders)
    }

    /// Searches the orders of the buyers that this database serves.
    func search(_ filter: OrderFilter) async throws -> OrderBatch {
        guard OrderFilter.limits.contains(filter.limit) else { throw FieldErrors.fail("limit", "is out of range") }
        guard let partition = store.partition else { return try await store.search(filter) }
        let slots: Set<Int> = partition.servedSlots
        let batch: OrderBatch = try await store.search(filter)
        return batch.restricted(to: slots.intersection(partition.servedSlots))
    }

    /// Runs `OrderStore.beginRefund`. The caller holds a pass for the buyer.
    func refund(_ request: Refund.Request) async throws -> Bool {
        let isNew: Bool = try await store.beginRefund(request, with: coordinator, at: clock.milliseconds)
        open.forget(request.order.id)
        return isNew
    }

    func overdue(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for saga in try await coordinator.overdue(limit: limit) {
            guard let order = try await store.order(saga.id), store.serves(order.userID) else { continue }
            orders.append(RecentOrder(order, saga: saga))
        }
        return RecentOrders(orders: orders.longestOverdue(limit: max(limit, 1)))
    }

    func sale(audit: LiveAuditor.Status) async throws -> SaleStatus.Orders {
        let length: Int = try await open.queue().length
        let ended: Int = try await store.endedCount(before: clock.milliseconds)
        return SaleStatus.Orders(
            open: length, limit: settings().maxPending, next: try await nextPlace(), perSecond: ended, audit: audit)
    }

    /// Returns the utilization of the queue, from 0 to 1.
    func load() async throws -> Double {
        min(Double(try await open.queue().length) / Double(max(1, settings().maxPending)), 1)
    }
}
