import ApusApp
import ApusSecurity

/// The order service of an instance. It has one `OrderService`, or one for each of the `OrderShards`.
struct OrderManager: Sendable {
    /// At least one.
    let services: [OrderService]
    let shards: OrderShards?

    func service(of user: String) throws -> OrderService { services[try index(of: user)] }

    /// Returns the latest orders of all users, without user data.
    func recent(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for service in services {
            for order in try await service.store.recent(limit: limit) where service.store.serves(order.userID) {
                orders.append(RecentOrder(order, saga: try await service.sagaStatus(of: order)))
            }
        }
        return RecentOrders(orders: Array(orders.sorted { $0.id > $1.id }.prefix(limit)))
    }

    /// Searches all shards, or the buyers that this partition serves.
    func search(_ filter: OrderFilter) async throws -> OrderBatch {
        guard OrderFilter.limits.contains(filter.limit) else { throw FieldErrors.fail("limit", "is out of range") }
        if let partition = services[0].store.partition {
            let slots: Set<Int> = partition.servedSlots
            let batch: OrderBatch = try await services[0].store.search(filter)
            return batch.restricted(to: slots.intersection(partition.servedSlots))
        }
        var batches: [OrderBatch] = []
        for shard in try filter.buyer.map({ [try service(of: $0)] }) ?? services {
            batches.append(try await shard.store.search(filter))
        }
        return OrderBatch(merging: batches)
    }

    /// Runs `OrderStore.beginRefund` on the buyer's shard. The caller holds a pass for the buyer.
    func refund(_ request: Refund.Request) async throws -> Bool {
        let service: OrderService = try service(of: request.order.userID)
        let isNew: Bool = try await service.store.beginRefund(
            request, with: service.coordinator, at: service.clock.milliseconds)
        service.open.forget(request.order.id)
        return isNew
    }

    func overdue(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for service in services {
            for saga in try await service.coordinator.overdue(limit: limit) {
                guard let order = try await service.store.order(saga.id), service.store.serves(order.userID) else {
                    continue
                }
                orders.append(RecentOrder(order, saga: saga))
            }
        }
        return RecentOrders(orders: orders.longestOverdue(limit: max(limit, 1)))
    }

    func intervene(_ asked: OrderService.Intervention) async throws -> RecentOrder {
        for service in services.dropLast() where Identifiers.isRecordID(asked.orderID) {
            if try await service.store.order(asked.orderID) != nil { return try await service.intervene(asked) }
        }
        return try await services[services.count - 1].intervene(asked)
    }

    /// Returns the sums over all shards, with the position that a new order would get in the longest queue.
    func sale(audit: LiveAuditor.Status) async throws -> SaleStatus.Orders {
        var (open, limit, ended, places) = (0, 0, 0, [QueueEstimate.Place]())
        for service in services {
            open += try await service.open.queue().length
            limit += service.settings().maxPending
            ended += try await service.store.endedCount(before: service.clock.milliseconds)
            if let place = try await service.nextPlace() { places.append(place) }
        }
        return SaleStatus.Orders(
            open: open, limit: limit, next: places.max { $0.position < $1.position }, perSecond: ended, audit: audit)
    }

    /// Returns the utilization of the fullest queue, from 0 to 1.
    func load() async throws -> Double {
        var load = 0.0
        for service in services {
            load = max(
                load, Double(try await service.open.queue().length) / Double(max(1, service.settings().maxPending)))
        }
        return min(load, 1)
    }

    func outboxLength() async throws -> Int {
        var length = 0
        for service in services { length += try await Outbox.count(in: service.store.database) }
        return length
    }
}
