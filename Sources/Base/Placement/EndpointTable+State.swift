public import ApusPrimitives
import ApusResilience

extension EndpointTable {
    /// Returns the best kind of endpoint that is left for a call that has tried these, or nil if none is.
    package func alternative(to tried: [ID], at now: MonotonicTime) -> Alternative? {
        var best: Alternative?
        for entry in entries where entry.takesCalls(at: now) && !tried.contains(entry.id) {
            if detector.weight(of: entry.id.number, at: now) > 0 { return .healthy }
            best = .ejected
        }
        return best
    }

    /// The number of calls in flight to all endpoints.
    public var inFlight: Int { entries.reduce(0) { $0 + $1.inFlight } }

    /// Returns the number of calls in flight to an endpoint.
    public func inFlight(_ id: ID) -> Int {
        entries.first { $0.id == id }?.inFlight ?? 0
    }

    public func isEjected(_ id: ID, at now: MonotonicTime) -> Bool {
        detector.isEjected(id.number, at: now)
    }

    /// Returns the rejection of the breaker that will admit a call soonest, when only breakers block the call.
    func rejection(besides tried: [ID], at now: MonotonicTime) -> ResilienceError? {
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
