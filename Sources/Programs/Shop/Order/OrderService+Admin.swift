import ApusApp

/// The operations of the merchant, the operator and the dashboard, on the orders of one partition.
extension OrderService {
    /// An operator's action on an order whose compensation or confirmation keeps failing.
    struct Intervention: Codable, Sendable {
        let orderID: String
        let step: String
        let kind: SagaIntervention.Kind
        let by: String
        let reason: String
    }

    /// Returns an order of any buyer, or throws `Problem` 404 if it is not in this partition.
    func localOrder(_ id: String) async throws -> Order {
        guard Identifiers.isRecordID(id), let order = try await store.order(id) else { throw Self.unknownOrder }
        return order
    }

    /// Searches the orders of the buyers that this partition serves.
    func search(_ filter: OrderFilter) async throws -> OrderBatch {
        guard OrderFilter.limits.contains(filter.limit) else { throw FieldErrors.fail("limit", "is out of range") }
        let before: Set<Int>? = app.partition?.servedSlots
        let batch: OrderBatch = try await store.search(filter)
        guard let before, let after = app.partition?.servedSlots else { return batch }
        return batch.restricted(to: before.intersection(after))
    }

    /// Returns the latest orders of all users, without user data.
    func recent(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for order in try await store.recent(limit: limit) where store.serves(order.userID) {
            do {
                let progress: SagaStatus? = try await app.withKey(order.userID) { try await saga.status(of: order.id) }
                orders.append(RecentOrder(order, saga: progress))
            } catch let problem as Problem where problem == .keyIsElsewhere {
                // The buyer has just moved, so another partition lists the order.
            }
        }
        return RecentOrders(orders: orders)
    }

    func overdue(limit: Int) async throws -> RecentOrders {
        var orders: [RecentOrder] = []
        for progress in try await saga.coordinator.overdue(limit: limit) {
            // The coordinator knows the saga as `/USER/order/ID`.
            guard let id = progress.id.split(separator: "/").last, let order = try await store.order(String(id)),
                store.serves(order.userID)
            else { continue }
            orders.append(RecentOrder(order, saga: progress))
        }
        return RecentOrders(orders: orders.longestOverdue(limit: limit))
    }

    /// - Returns: the order afterwards.
    /// - Throws: `Problem`: 404, 409 unless the step is being compensated or confirmed, 422, 503.
    func intervene(_ asked: Intervention) async throws -> RecentOrder {
        let id: String = asked.orderID
        return try await app.withKey(localOrder(id).userID) {
            try await apply(asked, to: saga.storedID(of: id))
            // A resolved step is often the last one, and the operator should then see the order's end.
            let progress: SagaStatus? = try await saga.status(
                of: id, maxWait: .seconds(asked.kind == .resolved ? 2 : 0))
            return RecentOrder(try await localOrder(id), saga: progress)
        }
    }

    private func apply(_ asked: Intervention, to storedID: String) async throws {
        do {
            switch asked.kind {
            case .retried:
                try await saga.coordinator.retry(step: asked.step, of: storedID, by: asked.by, reason: asked.reason)
            case .resolved:
                try await saga.coordinator.resolve(step: asked.step, of: storedID, by: asked.by, reason: asked.reason)
            }
        } catch let error as SagaError {
            let detail: String = error.message.prefix(1).uppercased() + error.message.dropFirst() + "."
            switch error.code {
            case .notFound: throw Problem.notFound(detail)
            case .wrongPhase: throw Problem.conflict(detail)
            default: throw Problem.unprocessable(detail)
            }
        }
    }
}

extension RecentOrder {
    init(_ order: Order, saga: SagaStatus?) {
        let notes: [Note] = (saga?.steps ?? []).filter { $0.overdueSince != nil || $0.intervention != nil }.map {
            step in
            Note(
                step: step.name, overdueSince: step.overdueSince.map(OrderStep.text), error: step.error,
                byHand: step.intervention.map {
                    .init(kind: $0.kind.rawValue, by: $0.by, reason: $0.reason, at: OrderStep.text($0.at))
                })
        }
        self.init(
            id: order.id, status: order.status.rawValue, reason: order.reason, total: order.total,
            currency: order.currency, lines: order.lines, createdAt: order.createdAt, steps: OrderStep.all(of: saga),
            notes: notes.isEmpty ? nil : notes)
    }
}
