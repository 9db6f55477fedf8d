import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusTransactions

extension OrderService {
    struct Page: Sendable {
        let orders: [Order]
        /// The cursor of the next page; nil on the last one.
        let next: String?

        /// - Parameter found: one more than `limit` tells that there is another page.
        init(first limit: Int, of found: [Order]) {
            orders = Array(found.prefix(limit))
            next = found.count > limit ? orders.last?.id : nil
        }
    }

    /// The user's orders, newest first.
    ///
    /// - Parameter cursor: `Page.next` of the page before; nil for the first one.
    /// - Throws: `Problem` 400 for a cursor that no page had.
    func orders(of user: String, limit: Int, after cursor: String?) async throws -> Page {
        let last = try await last(of: cursor, user)
        return Page(first: limit, of: try await store.orders(of: user, before: last, limit: limit + 1))
    }

    /// The last order of the page before.
    func last(of cursor: String?, _ user: String) async throws -> String? {
        guard let cursor else { return nil }
        guard let id = Identifiers.recordID(cursor), try await store.order(id, of: user) != nil else {
            throw Problem.badRequest(
                "Invalid cursor: use the \"next_cursor\" of the previous page, or omit it.", field: "cursor")
        }
        return id
    }

    /// - Parameter wait: how long to hold the answer back while the order is pending.
    /// - Throws: `Problem` 404, also for another user's order, so as not to reveal that it exists.
    func order(_ id: String, of user: String, waiting wait: Duration = .zero) async throws -> OrderView {
        let time = TimeSource.continuous
        let limit = time.now() + wait
        return try await open.watching(id) { end in
            var pause = Self.firstPause
            while true {
                guard var order = try await store.order(id, of: user) else {
                    throw Problem.notFound("There is no such order.")
                }
                guard order.status == .pending else { return OrderView(order, steps: try await steps(of: id)) }
                guard time.now() < limit else {
                    let steps = try await steps(of: id)
                    let isQueued = steps.first?.phase == SagaStepPhase.pending.rawValue
                    return OrderView(order, steps: steps, queue: isQueued ? try await open.queue().place(of: id) : nil)
                }
                let saga = try? await Deadline(expires: min(time.now() + pause, limit)).run { try await end.value }
                try Task.checkCancellation()
                if let saga {
                    let steps = saga.steps.map(OrderStep.init)
                    // Only the row has the reason of a cancellation.
                    if saga.phase == .succeeded {
                        order.status = .confirmed
                    } else {
                        order = try await store.order(id, of: user) ?? order
                    }
                    return OrderView(order, steps: steps)
                }
                pause = min(pause * 2, .seconds(1))
            }
        }
    }

    /// Another instance may run the order, and only the database tells of that.
    private static let firstPause = Duration.milliseconds(150)

    /// The latest orders of all users, without the users.
    func recent(limit: Int) async throws -> RecentOrders {
        var recent: [RecentOrder] = []
        for order in try await store.recent(limit: limit) {
            recent.append(RecentOrder(order, saga: try await coordinator.status(of: order.id)))
        }
        return RecentOrders(orders: recent)
    }

    private func steps(of id: String) async throws -> [OrderStep] {
        try await coordinator.status(of: id)?.steps.map(OrderStep.init) ?? []
    }
}
