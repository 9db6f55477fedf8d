import ApusChannels
import ApusPrimitives
import ApusResilience

/// A fetch from the service after a cache miss. Other requests for the same response wait for it, on any event loop.
///
/// Waiters do not get the response directly. Each one repeats its cache lookup, which checks whether that request may
/// see the response.
final class CacheFill: Sendable {
    enum Outcome: Sendable {
        /// A response was stored, or the fetching request was cancelled. The waiters repeat their cache lookup.
        case repeatLookup
        case uncacheable
        /// The service could not be reached, or responded with a 5xx status.
        case failed
    }

    /// The maximum number of waiting requests. Further requests go to the service.
    static let maxWaiters: Int = 10_000

    private let outcome: Signal<Outcome> = Signal()
    private let waiters: Locked<Int> = Locked(0)

    var hasWaiters: Bool { waiters.withLock { $0 > 0 } }

    func admitWaiter() -> Bool {
        waiters.withLock { count in
            count += 1
            return count <= Self.maxWaiters
        }
    }

    /// Waits for the outcome of the request to the service. Returns nil if `timeout` passes first.
    func wait(timeout: Duration) async -> Outcome? {
        try? await Deadline.within(timeout) { [outcome] in try await outcome.value }
    }

    func end(_ result: Outcome) {
        waiters.withLock { $0 = 0 }
        outcome.send(result)
    }
}
