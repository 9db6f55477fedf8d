import ApusApp
import ApusChannels
import ApusPrimitives

/// An instance's view of the pending orders: their queue, and the requests that wait for their outcome.
///
/// It also remembers the orders that it has just accepted, because their buyers ask for the outcome next.
final class OpenOrders: Sendable {
    final class Remembered: Sendable {
        /// The order as it was accepted.
        let order: Order
        /// Sent if this instance ends the order: with the steps if it is confirmed, else with nil.
        let end = Signal<[SagaStepStatus]?>()

        init(order: Order) { self.order = order }
    }

    /// The size of each of the two generations of remembered orders.
    static let maxRemembered = 2_048

    private struct State {
        var queue: QueueEstimate
        var isReading = false
        var allowsWaits: Bool = true
        var watchers: [String: (end: Signal<SagaStatus>, count: Int)] = [:]
        var newer: [String: Remembered] = [:]
        var older: [String: Remembered] = [:]

        func remembered(_ id: String) -> Remembered? { newer[id] ?? older[id] }
    }

    private let store: OrderStore
    private let state: Locked<State>

    init(store: OrderStore, concurrency: Int) {
        self.store = store
        state = Locked(State(queue: QueueEstimate(concurrency: concurrency)))
    }

    /// Returns the queue, after reading it again if that is due and no other task is reading it.
    func queue(isFull: Bool = false) async throws -> QueueEstimate {
        let now = Self.now
        let (known, reads) = state.withLock { state in
            (state.queue, state.queue.needsRead(at: now, isFull: isFull) && !exchange(&state.isReading, with: true))
        }
        guard reads else { return known }
        defer { state.withLock { $0.isReading = false } }
        let ids = try await store.openIDs(upTo: OrderSettings.pendingRange.upperBound)
        return state.withLock { state in
            state.queue.update(ids, counts: known.counts, at: now)
            return state.queue
        }
    }

    /// Returns whether the cached queue is shorter than `length`, and is either fresh or being refreshed.
    func isKnownToBeShorter(than length: Int) -> Bool {
        let now = Self.now
        return state.withLock { $0.queue.length < length && ($0.isReading || !$0.queue.needsRead(at: now)) }
    }

    var maxAdmissionWait: Duration { state.withLock { $0.queue.maxAdmissionWait } }

    private static var now: Double { Double(TimeSource.continuous.now().nanoseconds) / 1e6 }

    func update(concurrency: Int) { state.withLock { $0.queue.concurrency = concurrency } }

    func accepted() { state.withLock { $0.queue.counts.accepted += 1 } }

    func ended(_ saga: SagaStatus) {
        guard !RefundSaga.names.contains(saga.name) else { return }
        let (remembered, watched) = state.withLock { state in
            state.queue.counts.ended += 1
            return (state.remembered(saga.id)?.end, state.watchers[saga.id]?.end)
        }
        remembered?.send(saga.phase == .succeeded ? saga.steps : nil)
        watched?.send(saga)
    }

    var allowsWaits: Bool { state.withLock { $0.allowsWaits } }

    /// Wakes all waiting requests, so that they return their orders as they are.
    func endWaits() {
        let known: State = state.withLock { state in
            state.allowsWaits = false
            return state
        }
        for watcher in known.watchers.values { watcher.end.fail(CancellationError()) }
        for remembered in [known.newer.values, known.older.values].joined() { remembered.end.send(nil) }
    }

    func remember(_ order: Order) {
        let remembered = Remembered(order: order)
        // The dropped generation is released outside the lock.
        _ = state.withLock { state -> [String: Remembered]? in
            state.newer[order.id] = remembered
            guard state.newer.count >= Self.maxRemembered else { return nil }
            let full = exchange(&state.newer, with: [:])
            return exchange(&state.older, with: full)
        }
    }

    func remembered(_ id: String) -> Remembered? { state.withLock { $0.remembered(id) } }

    func forget(_ id: String) {
        _ = state.withLock { $0.newer.removeValue(forKey: id) ?? $0.older.removeValue(forKey: id) }
    }

    /// Calls `body` with a signal that is sent if this instance finishes the order in the meantime.
    func watching<Value>(_ id: String, _ body: (Signal<SagaStatus>) async throws -> Value) async rethrows -> Value {
        let end = state.withLock { state in
            let known = state.watchers[id] ?? (Signal(), 0)
            state.watchers[id] = (known.end, known.count + 1)
            return known.end
        }
        defer {
            state.withLock { state in
                state.watchers[id]?.count -= 1
                if state.watchers[id]?.count == 0 { state.watchers[id] = nil }
            }
        }
        return try await body(end)
    }
}
