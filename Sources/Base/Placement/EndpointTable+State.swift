public import ApusPrimitives
import ApusResilience

extension EndpointTable {
    /// What a call that has tried these endpoints could try next, now; nil when nothing is left.
    public func alternative(to tried: [ID], at now: MonotonicTime) -> Alternative? {
        var best: Alternative?
        for entry in entries where entry.takesCalls(at: now) && !tried.contains(entry.id) {
            if detector.weight(of: entry.id.number, at: now) > 0 { return .healthy }
            best = .ejected
        }
        return best
    }

    /// Calls under way to all endpoints.
    public var inFlight: Int { entries.reduce(0) { $0 + $1.inFlight } }

    /// Calls under way to the endpoint.
    public func inFlight(_ id: ID) -> Int {
        entries.first { $0.id == id }?.inFlight ?? 0
    }

    public func isEjected(_ id: ID, at now: MonotonicTime) -> Bool {
        detector.isEjected(id.number, at: now)
    }

    /// The refusal of the breaker that lets a call pass first, when only breakers are in the way.
    func refusal(besides tried: [ID], at now: MonotonicTime) -> ResilienceError? {
        var first: ResilienceError?
        for entry in entries where entry.endpoint.weight > 0 && entry.endpoint.isReady && !tried.contains(entry.id) {
            guard var breaker = entry.breaker else { continue }
            do throws(ResilienceError) { _ = try breaker.acquire(at: now) } catch {
                if let wait = first?.retryAfter, error.retryAfter.map({ wait <= $0 }) ?? true { continue }
                first = error
            }
        }
        return first
    }
}
