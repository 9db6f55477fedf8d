extension CircuitBreaker {
    /// The number of calls that a breaker has recorded, and how many of them failed or were slow.
    public struct Counts: Hashable, Sendable, AdditiveArithmetic {
        public var calls: Int
        /// The calls that failed.
        public var failures: Int
        /// The calls that were slow, whether or not they failed.
        public var slow: Int

        public init(calls: Int = 0, failures: Int = 0, slow: Int = 0) {
            self.calls = calls
            self.failures = failures
            self.slow = slow
        }

        public static let zero = Counts()

        public static func + (left: Counts, right: Counts) -> Counts {
            Counts(
                calls: left.calls + right.calls, failures: left.failures + right.failures, slow: left.slow + right.slow)
        }

        public static func - (left: Counts, right: Counts) -> Counts {
            Counts(
                calls: left.calls - right.calls, failures: left.failures - right.failures, slow: left.slow - right.slow)
        }
    }
}
