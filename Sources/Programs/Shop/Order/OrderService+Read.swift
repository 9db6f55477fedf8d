import ApusApp
import ApusCache
import ApusText

extension OrderService {
    static let unknownOrder: Problem = .notFound("There is no such order.")
    /// The maximum `wait_ms`, which is below the deadline of a request.
    private static let maxWaitMilliseconds: Int = 8_000

    struct Page: Sendable {
        let orders: [Order]
        /// The cursor of the next page; nil on the last one.
        let next: String?

        /// - Parameter found: up to `limit + 1` orders. The extra one indicates another page.
        init(first limit: Int, of found: [Order]) {
            orders = Array(found.prefix(limit))
            next = found.count > limit ? orders.last?.id : nil
        }
    }

    /// - Parameter shared: the orders of all sites; nil for a standalone shop.
    func exposeReading(through shared: (any SharedOrders)?) {
        app.expose(OrderRPC.list, to: .buyers(.orders)) { [self] listing in
            let user: String = try Caller.current.user
            let maxPage: Int = settings.maxPage.value
            let limit: Int = try listing.limit?.checked("limit", in: 1...maxPage) ?? min(OrderAPI.defaultPage, maxPage)
            let cursor: String? = listing.cursor?.plainCode.isEmpty == false ? listing.cursor : nil
            let page: Page =
                if let shared {
                    try await shared.orders(of: user, limit: limit, after: cursor)
                } else {
                    try await orders(of: user, limit: limit, after: cursor)
                }
            return OrderAPI.ListResponse(
                orders: page.orders.map { .init(OrderRecord(order: $0)) }, nextCursor: page.next)
        }
        app.expose(OrderRPC.show, to: .buyers(.orders)) { [self] lookup in
            let user: String = try Caller.current.user
            let wait: Duration = .milliseconds(
                try lookup.waitMilliseconds?.checked("wait_ms", in: 0...Self.maxWaitMilliseconds) ?? 0)
            guard let id = Identifiers.recordID(lookup.id) else { throw Self.unknownOrder }
            if let shared { return try await shared.order(id, of: user, waiting: wait) }
            return try await order(id, of: user, waiting: wait)
        }
        app.configure(OrderRPC.list, ignoresEmptyParameters: true)
        app.configure(OrderRPC.show, ignoresEmptyParameters: true)
    }

    /// Returns the user's orders, newest first.
    ///
    /// - Parameter cursor: `Page.next` of the previous page; nil for the first one.
    /// - Throws: `Problem` 400 for an invalid cursor.
    func orders(of user: String, limit: Int, after cursor: String?) async throws -> Page {
        let last: String? = try await last(of: cursor, user)
        return Page(first: limit, of: try await store.orders(of: user, before: last, limit: limit + 1))
    }

    /// Validates a cursor, and returns the ID of the last order of the previous page.
    func last(of cursor: String?, _ user: String) async throws -> String? {
        guard let cursor else { return nil }
        guard let id = Identifiers.recordID(cursor), try await store.order(id, of: user) != nil else {
            throw Problem.badRequest(
                "Invalid cursor: use the \"next_cursor\" of the previous page, or omit it.", field: "cursor")
        }
        return id
    }

    /// - Parameter wait: how long to delay the response while the order is pending.
    /// - Throws: `Problem` 404, also for another user's order, so as not to reveal that it exists.
    func order(_ id: String, of user: String, waiting wait: Duration = .zero) async throws -> OrderAPI.OrderResponse {
        let accepted: Order? = wait > .zero ? justAccepted[id] : nil
        let progress: SagaStatus? = try await saga.status(of: id, maxWait: wait)
        guard var order = accepted, order.userID == user, let progress, progress.phase == .succeeded else {
            return try await storedOrder(id, of: user, progress: progress)
        }
        justAccepted.remove(id)
        order.status = .confirmed
        return .init(OrderRecord(order: order), steps: OrderStep.all(of: progress))
    }

    /// Does what `order(_:of:waiting:)` does, but always reads the database.
    func storedOrder(_ id: String, of user: String, waiting wait: Duration) async throws -> OrderAPI.OrderResponse {
        try await storedOrder(id, of: user, progress: saga.status(of: id, maxWait: wait))
    }

    private func storedOrder(_ id: String, of user: String, progress: SagaStatus?) async throws
        -> OrderAPI.OrderResponse
    {
        guard var record = try await store.record(id, of: user) else { throw Self.unknownOrder }
        // A replica may not have the saga's last commit yet.
        if record.order.status == .pending, progress?.phase == .succeeded { record.order.status = .confirmed }
        guard record.order.status == .pending else {
            // The saga may have ended between the two reads.
            let last: SagaStatus? = progress?.phase.isFinal == false ? try await saga.status(of: id) : progress
            return .init(record, steps: OrderStep.all(of: last))
        }
        let isQueued: Bool = progress?.steps.first?.phase == .pending
        let place: QueueEstimate.Place? = isQueued ? try await open.queue().place(of: id) : nil
        return .init(record, steps: OrderStep.all(of: progress), queue: place)
    }
}
