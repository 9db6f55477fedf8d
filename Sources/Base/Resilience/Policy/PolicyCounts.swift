/// The counters of a policy since its creation.
public struct PolicyCounts: Hashable, Sendable {
    /// Calls that passed the rate limit, load shedding and the bulkhead.
    public internal(set) var admitted = 0
    /// Admitted calls that returned a value.
    public internal(set) var succeeded = 0
    /// Admitted calls that threw.
    public internal(set) var failed = 0
    /// Admitted calls that were cancelled.
    public internal(set) var cancelled = 0
    /// Calls that were cancelled while they waited for the rate limit or the bulkhead.
    public internal(set) var abandoned = 0
    /// Attempts after the first.
    public internal(set) var retries = 0
    /// Extra calls started by hedging.
    package internal(set) var hedges = 0
    /// Attempts that timed out.
    package internal(set) var attemptTimeouts = 0
    /// Calls that returned a fallback's result.
    public internal(set) var degraded = 0

    private var rejections = [Int](repeating: 0, count: ResiliencePolicy.Part.allCases.count)

    /// Admitted calls that have not ended.
    package var underWay: Int { admitted - succeeded - failed - cancelled }

    /// Returns the number of calls that one stage of the policy, such as the breaker, rejected or gave up on.
    public func rejected(by part: ResiliencePolicy.Part) -> Int {
        rejections[part.rank]
    }

    mutating func reject(_ part: ResiliencePolicy.Part) {
        rejections[part.rank] += 1
    }
}
