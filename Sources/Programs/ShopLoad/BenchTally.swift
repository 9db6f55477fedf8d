import ApusChannels
import ApusPrimitives
import ApusResilience

/// The counts and latencies that the buyers of a run have observed.
final class BenchTally: Sendable {
    enum Kind: String, CaseIterable {
        case browse, cart, accepted, confirmed, cancelled
    }

    struct Counts: Codable, Sendable {
        var requests = 0
        var accepted = 0
        var confirmed = 0
        var cancelled = 0
        /// Orders that a limit did not allow, or whose cart was empty.
        var rejected = 0
        /// Responses with 503, which were retried.
        var refused = 0
        /// Lost responses and other 5xx, which were retried.
        var unanswered = 0
        /// Visits of the open model that were due, and had found no free buyer by the end.
        var missed = 0
    }

    struct End: Sendable {
        let id: String
        let pays: Bool
        let isConfirmed: Bool
    }

    struct State: Sendable {
        var counts = Counts()
        /// Rates count what ends in this window. Latencies also count what ends later, which may be the slowest.
        var window = MonotonicTime.distantFuture ..< .distantFuture
        var latencies: [Kind: LatencyHistogram] = [:]
        var inWindow: [Kind: Int] = [:]
        /// The outcomes of the first `maxKept` orders.
        var ends: [End] = []
        /// For a sample of the queued orders, the actual duration divided by the shop's estimate.
        var estimates: [Double] = []
    }

    /// The maximum number of orders in a flash sale.
    private static let maxKept = 100_000

    private let locked = Locked(State())

    var state: State { locked.withLock { $0 } }

    func measure(_ window: Range<MonotonicTime>) { locked.withLock { $0.window = window } }

    func count(_ change: (inout Counts) -> Void) { locked.withLock { change(&$0.counts) } }

    func record(_ kind: Kind, since due: MonotonicTime) {
        let now = TimeSource.continuous.now()
        locked.withLock { state in
            switch kind {
            case .accepted: state.counts.accepted += 1
            case .confirmed: state.counts.confirmed += 1
            case .cancelled: state.counts.cancelled += 1
            case .browse, .cart: break
            }
            guard now >= state.window.lowerBound else { return }
            state.latencies[kind, default: LatencyHistogram()].record(now - due)
            if now < state.window.upperBound { state.inWindow[kind, default: 0] += 1 }
        }
    }

    func ended(_ end: End, ratioToEstimate: Double?) {
        locked.withLock { state in
            guard state.ends.count < Self.maxKept else { return }
            state.ends.append(end)
            if let ratioToEstimate { state.estimates.append(ratioToEstimate) }
        }
    }
}
