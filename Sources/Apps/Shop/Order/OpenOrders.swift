import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusTransactions

/// What an instance knows of the orders that have not ended: their queue, and who waits for the end of which.
final class OpenOrders: Sendable {
    private struct State {
        var queue: OrderQueue
        var isReading = false
        var watchers: [String: (end: Signal<SagaStatus>, count: Int)] = [:]
    }

    private let store: OrderStore
    private let state: Locked<State>

    init(store: OrderStore, concurrency: Int) {
        self.store = store
        state = Locked(State(queue: OrderQueue(concurrency: concurrency)))
    }

    /// Reads the queue again if it is due, unless somebody else is at it.
    func queue(isFull: Bool = false) async throws -> OrderQueue {
        let now = Double(TimeSource.continuous.now().nanoseconds) / 1e6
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

    var counts: OrderQueue.Counts { state.withLock { $0.queue.counts } }

    func update(concurrency: Int) { state.withLock { $0.queue.concurrency = concurrency } }

    func accepted() { state.withLock { $0.queue.counts.accepted += 1 } }

    func ended(_ saga: SagaStatus) {
        state.withLock { state in
            state.queue.counts.ended += 1
            return state.watchers[saga.id]?.end
        }?.send(saga)
    }

    /// `body` gets a signal for the case that this instance ends the order meanwhile.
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
