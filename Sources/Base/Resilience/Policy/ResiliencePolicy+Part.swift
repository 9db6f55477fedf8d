extension ResiliencePolicy {
    /// The stages that a call passes through in a policy, from the outermost to the innermost.
    public enum Part: String, Hashable, Sendable, CaseIterable {
        case fallback, deadline, rateLimit, loadShedding, bulkhead, retry, hedge, breaker, attemptTimeout

        var rank: Int {
            switch self {
            case .fallback: 0
            case .deadline: 1
            case .rateLimit: 2
            case .loadShedding: 3
            case .bulkhead: 4
            case .retry: 5
            case .hedge: 6
            case .breaker: 7
            case .attemptTimeout: 8
            }
        }
    }

    /// Describes the current attempt to the closure that `ResiliencePolicy.run` calls.
    public struct Attempt: Hashable, Sendable {
        /// The number of the attempt: 1 for the first attempt, 2 for the first retry, and so on.
        public let number: Int
        /// The number of the call within this attempt: 1 for the original call, and higher for an extra hedged call.
        public let hedge: Int

        @usableFromInline
        init(number: Int, hedge: Int) {
            self.number = number
            self.hedge = hedge
        }
    }
}
