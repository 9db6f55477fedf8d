public import ApusPrimitives

/// Limits retries to a fraction of the recent calls, plus a fixed allowance so that clients with few calls can retry.
///
/// Without a budget, an outage multiplies the load by the number of attempts. As in Finagle and Linkerd, any sliding
/// `window` has at most `share × calls + floorPerSecond × window` retries.
///
/// Use one budget for all calls to the same service. To share it, wrap it in `Locked` and pass the wrapper to
/// `RetryPolicy.run`.
public struct RetryBudget: Sendable {
    struct Counts: Hashable, Sendable, AdditiveArithmetic {
        var calls = 0
        var retries = 0

        static let zero = Counts()

        static func + (left: Counts, right: Counts) -> Counts {
            Counts(calls: left.calls + right.calls, retries: left.retries + right.retries)
        }

        static func - (left: Counts, right: Counts) -> Counts {
            Counts(calls: left.calls - right.calls, retries: left.retries - right.retries)
        }
    }

    /// A snapshot of a budget's counts in the current window.
    public struct Numbers: Hashable, Sendable {
        /// First attempts in the window.
        public let calls: Int
        /// Retries in the window.
        public let retries: Int
        /// The number of retries that the budget allows for `calls` first attempts.
        public let allowed: Int

        /// The retries left; at least zero.
        public var balance: Int { max(allowed - retries, 0) }
    }

    /// Why a retry was not allowed.
    public struct Shortage: Hashable, Sendable {
        public let name: String
        public let configuration: Configuration
        public let numbers: Numbers
        /// The time until the budget allows a retry again. It is nil if waiting will not help: the budget is a share
        /// of recent calls, so more calls must be made first.
        public let retryAfter: Duration?

        func error(after prefix: String = "", policy: String? = nil, cause: (any Error)?) -> ResilienceError {
            ResilienceError(
                code: .retryBudgetExhausted,
                message: "\(prefix)\(numbers.retries) of \(numbers.allowed) retries allowed in "
                    + "\(DurationText.rounded(configuration.window)) are used (\(configuration.share * 100) % of \(numbers.calls) calls, "
                    + "and \(configuration.floorPerSecond) a second)",
                policy: policy ?? name, retryAfter: retryAfter, cause: cause)
        }
    }

    static let buckets = 10

    /// The name that identifies this budget in the errors that it throws.
    public let name: String
    public private(set) var configuration: Configuration
    private var window: TimeWindow<Counts>

    public init(_ name: String = "retry budget", configuration: Configuration = Configuration()) {
        self.name = name
        self.configuration = configuration
        window = TimeWindow(configuration.window, buckets: Self.buckets)
    }

    /// Counts the first attempt of a new call, which raises the number of allowed retries by `configuration.share`.
    public mutating func recordCall(at now: MonotonicTime) {
        window.add(Counts(calls: 1), at: now)
    }

    /// Returns whether one more retry is allowed, and if so charges it to the budget. The charge is never refunded.
    public mutating func withdraw(at now: MonotonicTime) -> Bool {
        let counts = window.total(at: now)
        guard counts.retries < configuration.allowed(for: counts.calls) else { return false }
        window.add(Counts(retries: 1), at: now)
        return true
    }

    public func numbers(at now: MonotonicTime) -> Numbers {
        let counts = window.total(at: now)
        return Numbers(
            calls: counts.calls, retries: counts.retries, allowed: configuration.allowed(for: counts.calls))
    }

    /// Returns the counts that explain why no retry is allowed at `now`.
    public func shortage(at now: MonotonicTime) -> Shortage {
        Shortage(
            name: name, configuration: configuration, numbers: numbers(at: now),
            retryAfter: window.wait(from: now) { $0.retries < configuration.allowed(for: $0.calls) })
    }

    /// Returns the error to throw when no retry is allowed.
    public func rejection(at now: MonotonicTime, cause: (any Error)? = nil) -> ResilienceError {
        shortage(at: now).error(cause: cause)
    }

    /// Changes the settings; the counts are kept.
    public mutating func reconfigure(_ configuration: Configuration, at now: MonotonicTime) {
        if configuration.window != self.configuration.window {
            window = window.resized(to: configuration.window, buckets: Self.buckets, at: now)
        }
        self.configuration = configuration
    }
}
