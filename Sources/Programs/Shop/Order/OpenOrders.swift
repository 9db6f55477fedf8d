import ApusApp
import ApusPrimitives

/// The queue of a partition's pending orders. It counts the orders that begin and end, and now and then reads the database.
final class OpenOrders: Sendable {
    private struct State {
        var queue: QueueEstimate
        var isReading: Bool = false
        /// The numbers of orders that have ended in `second` of the monotonic clock, and in the one before it.
        var ends: (second: Int, current: Int, previous: Int) = (0, 0, 0)

        mutating func advanceEnds(to second: Int) {
            guard second > ends.second else { return }
            ends = (second, 0, second == ends.second + 1 ? ends.current : 0)
        }
    }

    private let store: OrderStore
    private let maxRunning: LiveSetting<Int>
    private let time: TimeSource
    private let state: Locked<State>

    init(store: OrderStore, maxRunning: LiveSetting<Int>, time: TimeSource) {
        self.store = store
        self.maxRunning = maxRunning
        self.time = time
        state = Locked(State(queue: QueueEstimate(concurrency: maxRunning.value)))
    }

    /// Returns the queue, after reading it again if that is due and no other task is reading it.
    func queue(isFull: Bool = false) async throws -> QueueEstimate {
        let now: Double = milliseconds
        let concurrency: Int = maxRunning.value
        let (known, reads): (QueueEstimate, Bool) = state.withLock { state in
            state.queue.concurrency = concurrency
            let isDue: Bool = state.queue.needsRead(at: now, isFull: isFull)
            return (state.queue, isDue && !exchange(&state.isReading, with: true))
        }
        guard reads else { return known }
        defer { state.withLock { $0.isReading = false } }
        let ids: [String] = try await store.openIDs(upTo: OrderSettings.pendingRange.upperBound)
        return state.withLock { state in
            state.queue.update(ids, counts: known.counts, at: now)
            return state.queue
        }
    }

    var maxAdmissionWait: Duration { state.withLock { $0.queue.maxAdmissionWait } }

    /// The number of orders that have ended in the last whole second.
    var endedInLastSecond: Int {
        let second = Int(milliseconds / 1000)
        return state.withLock { state in
            state.advanceEnds(to: second)
            return state.ends.previous
        }
    }

    func accepted() { state.withLock { $0.queue.counts.accepted += 1 } }

    func ended() {
        let second = Int(milliseconds / 1000)
        state.withLock { state in
            state.queue.counts.ended += 1
            state.advanceEnds(to: second)
            state.ends.current += 1
        }
    }

    private var milliseconds: Double { Double(time.now().nanoseconds) / 1e6 }
}
