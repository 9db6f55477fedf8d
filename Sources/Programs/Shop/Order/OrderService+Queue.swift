import ApusApp

extension OrderService {
    /// Throws `Problem` 503 if the operator has stopped new orders, or the queue is full.
    func checkHasRoom() async throws {
        guard settings.isAccepting.value else {
            throw Problem.unavailable(
                "New orders are not accepted at the moment.", policy: "order.accepting", retryAfter: .seconds(30))
        }
        let maxPending: Int = settings.maxPending.value
        guard try await open.queue().length >= maxPending else { return }
        let queue: QueueEstimate = try await open.queue(isFull: true)
        guard queue.length >= maxPending else { return }
        // Retry when half of the queue is free: soon enough to keep it busy, and late enough to be accepted.
        let wait: Duration = queue.time(for: queue.length - maxPending / 2)
        throw Problem.unavailable(
            "The limit of \(maxPending) open orders is reached.", policy: "order.max_pending",
            retryAfter: min(max(wait, .seconds(1)), .seconds(60)))
    }

    /// Returns nil if a new order would start immediately, even if others wait for a retry or for stock.
    func nextPlace() async throws -> QueueEstimate.Place? {
        saga.coordinator.isSaturated ? try await open.queue().nextPlace : nil
    }

    func sale(audit: LiveAuditor.Status) async throws -> SaleStatus.Orders {
        SaleStatus.Orders(
            open: try await open.queue().length, limit: settings.maxPending.value, next: try await nextPlace(),
            perSecond: open.endedInLastSecond, audit: audit)
    }

    /// Returns the utilization of the queue, from 0 to 1.
    func load() async throws -> Double {
        min(Double(try await open.queue().length) / Double(settings.maxPending.value), 1)
    }
}
