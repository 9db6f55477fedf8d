import ApusApp
import ApusChannels
import ApusPrimitives
import ApusSecurity

extension OrderService {
    static let unknownOrder: Problem = .notFound("There is no such order.")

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

    /// Returns the user's orders, newest first.
    ///
    /// - Parameter cursor: `Page.next` of the previous page; nil for the first one.
    /// - Throws: `Problem` 400 for an invalid cursor.
    func orders(of user: String, limit: Int, after cursor: String?) async throws -> Page {
        let last = try await last(of: cursor, user)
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
    /// - Throws: `Problem` 404, also for another user's order, so as not to reveal that it exists. `WrongPartition` if
    ///   the user has moved during the wait.
    func order(_ id: String, of user: String, waiting wait: Duration = .zero) async throws -> OrderAPI.OrderResponse {
        guard wait > .zero, let known = open.remembered(id), known.order.userID == user,
            (0..<Self.maxRememberedAge).contains(clock.milliseconds - known.order.createdAt)
        else { return try await storedOrder(id, of: user, waiting: wait) }
        let time = TimeSource.continuous
        let limit = beginWait(of: wait)
        var steps: [SagaStepStatus]?
        repeat {
            let deadline = Deadline(expires: min(time.now() + Self.maxWaitInMemory, limit))
            do {
                steps = try await deadline.run { try await known.end.value }
                break
            } catch {
                try Task.checkCancellation()
            }
        } while time.now() < limit && open.allowsWaits && coordinator.runningStatus(of: id) != nil
        open.forget(id)
        guard let steps else { return try await storedOrder(id, of: user, waiting: max(.zero, limit - time.now())) }
        var order = known.order
        order.status = .confirmed
        return .init(OrderRecord(order: order), steps: steps.map(OrderStep.init))
    }

    /// The age in milliseconds up to which an order that this instance accepted is taken to be still running here.
    private static let maxRememberedAge: Int64 = 2_000
    /// The longest wait for such an order between checks that it still runs here. After a failed step, another instance may end it.
    private static let maxWaitInMemory = Duration.milliseconds(500)

    /// Does what `order(_:of:waiting:)` does, but always reads the database.
    @inline(never)
    func storedOrder(_ id: String, of user: String, waiting wait: Duration) async throws -> OrderAPI.OrderResponse {
        let time = TimeSource.continuous
        let limit = beginWait(of: wait)
        return try await open.watching(id) { end in
            var backoff = Backoff(from: Self.firstPollInterval, to: .seconds(1))
            while true {
                let pass: PartitionPass? = try await store.pass(for: user)
                defer { pass?.end() }
                guard var record = try await store.record(id, of: user) else { throw Self.unknownOrder }
                guard record.order.status == .pending else {
                    return .init(record, steps: try await steps(of: record.order))
                }
                guard time.now() < limit, open.allowsWaits else {
                    let steps = try await steps(of: record.order)
                    let isQueued = steps.first?.phase == SagaStepPhase.pending.rawValue
                    return .init(record, steps: steps, queue: isQueued ? try await open.queue().place(of: id) : nil)
                }
                pass?.end()
                let saga = try? await Deadline(expires: min(time.now() + backoff.next(), limit)).run {
                    try await end.value
                }
                try Task.checkCancellation()
                if let saga {
                    let steps = saga.steps.map(OrderStep.init)
                    // Only the order's row has the reason for a cancellation, so a cancelled order is read again.
                    if saga.phase == .succeeded {
                        record.order.status = .confirmed
                    } else {
                        let pass: PartitionPass? = try await store.pass(for: user)
                        defer { pass?.end() }
                        record = try await store.record(id, of: user) ?? record
                    }
                    return .init(record, steps: steps)
                }
            }
        }
    }

    /// Ends the request's partition pass, so that a move is not blocked, and returns the time at which the wait ends.
    private func beginWait(of wait: Duration) -> MonotonicTime {
        let now: MonotonicTime = TimeSource.continuous.now()
        guard store.partition != nil else { return now + wait }
        PartitionPass.current?.end()
        guard let deadline = Deadline.current else { return now + wait }
        // A forwarded request may have used most of its time at the previous partition.
        return now + min(wait, max(.zero, deadline.expires - now - Self.responseMargin))
    }

    /// The part of a request's deadline that is kept for the response.
    private static let responseMargin: Duration = .milliseconds(500)

    /// The first interval for polling the database, which is necessary because another instance may run the order.
    private static let firstPollInterval = Duration.milliseconds(150)

    /// Returns the saga's status, preferably from memory, where the coordinator has progress that it has not saved.
    func sagaStatus(of order: Order) async throws -> SagaStatus? {
        if order.status == .pending, let running = coordinator.runningStatus(of: order.id) { return running }
        return try await coordinator.status(of: order.id)
    }

    private func steps(of order: Order) async throws -> [OrderStep] {
        try await sagaStatus(of: order)?.steps.map(OrderStep.init) ?? []
    }
}
