/// The rules for retrying a failed call, with the meanings and names of gRPC proposal A6.
///
/// A call is not retried once response headers have arrived (a trailers-only response does not count as headers). A
/// streaming call is also not retried once its sent messages exceed `GRPCClientSettings.retryBufferBytes`.
public struct GRPCRetryPolicy: Hashable, Sendable {
    /// The maximum number of attempts, including the first: 1 to 5.
    public let maxAttempts: Int
    /// The wait before the second attempt.
    public let initialBackoff: Duration
    /// The longest wait between attempts, before jitter.
    public let maxBackoff: Duration
    /// The factor by which each wait is longer than the previous one; at least 1.
    public let backoffMultiplier: Double
    /// The status codes that allow a retry.
    public let retryableCodes: Set<GRPCCode>

    /// A policy that makes no retries of its own. As with any policy, the client may still resend a call that never
    /// reached a server's handler. Such a resend does not count towards `maxAttempts`.
    public static let none = GRPCRetryPolicy(maxAttempts: 1)

    /// Creates a policy, and clamps values that are out of range.
    public init(
        maxAttempts: Int = 4, initialBackoff: Duration = .milliseconds(100), maxBackoff: Duration = .seconds(5),
        backoffMultiplier: Double = 2, retryableCodes: Set<GRPCCode> = [.unavailable]
    ) {
        self.maxAttempts = min(max(maxAttempts, 1), 5)
        self.initialBackoff = max(initialBackoff, .zero)
        self.maxBackoff = max(maxBackoff, self.initialBackoff)
        self.backoffMultiplier = backoffMultiplier >= 1 ? backoffMultiplier : 1
        self.retryableCodes = retryableCodes
    }
}

/// Decides whether and when to retry one call (gRPC proposal A6). It does no I/O.
struct RetryState {
    enum Decision: Hashable {
        /// `isTransparent` means that the server never processed the failed attempt. It then does not use up a retry.
        case retry(after: Duration, isTransparent: Bool)
        case giveUp
    }

    let policy: GRPCRetryPolicy
    /// The number of attempts that the server may have seen, including the current one.
    private(set) var attempts = 1
    /// The number of backoffs so far, which determines the next backoff. It is reset if the server specifies a delay.
    private var waits = 0
    private var wasRefused = false
    private var unsent = 0
    static let maximumUnsent = 100
    /// Whether the server may have processed an earlier attempt.
    private var mayHaveRun = false

    init(policy: GRPCRetryPolicy) {
        self.policy = policy
    }

    /// - Parameters:
    ///   - isCommitted: whether response headers have arrived, or the messages exceeded the retry buffer.
    ///   - mayRetry: whether the client's retry throttle allows a retry.
    mutating func failed(
        _ error: GRPCError, isCommitted: Bool, mayRetry: Bool, using random: inout some RandomNumberGenerator
    ) -> Decision {
        if !error.mayRepeat { mayHaveRun = true }
        guard !isCommitted else { return .giveUp }
        // The call was never sent, so no handler has run. Retry immediately (gRPC proposal A6, "Transparent Retries").
        if error.reach == .notSent, error.code == .unavailable, unsent < Self.maximumUnsent {
            unsent += 1
            return .retry(after: .zero, isTransparent: true)
        }
        // The server rejected the stream before any handler ran. A6 allows only one immediate retry in this case.
        if error.reach == .refused, !wasRefused {
            wasRefused = true
            return .retry(after: .zero, isTransparent: true)
        }
        guard policy.retryableCodes.contains(error.code), attempts < policy.maxAttempts, mayRetry else {
            return .giveUp
        }
        if let pushback = error.retryPushback {
            guard pushback >= .zero else { return .giveUp }
            attempts += 1
            waits = 0
            return .retry(after: pushback, isTransparent: false)
        }
        attempts += 1
        var wait = policy.initialBackoff
        for _ in 0..<waits { wait = min(wait * policy.backoffMultiplier, policy.maxBackoff) }
        waits += 1
        return .retry(
            after: min(wait, policy.maxBackoff) * Double.random(in: 0.8...1.2, using: &random), isTransparent: false)
    }

    /// Returns `error` for the caller. If an earlier attempt may have run, the result is never marked as safe to retry.
    func final(_ error: GRPCError) -> GRPCError {
        guard mayHaveRun, error.mayRepeat else { return error }
        var error = error
        error.reach = .unknown
        return error
    }
}

/// Keeps retries from worsening an overload (gRPC proposal A6, "Throttling Retry Attempts"). A failure costs one token,
/// a success adds `tokenRatio`, and retries are allowed only while more than half of `maxTokens` remain.
struct RetryThrottle {
    /// The capacity of the token bucket, which must be positive.
    let maxTokens: Double
    let tokenRatio: Double
    private(set) var tokens: Double

    init(maxTokens: Double = 10, tokenRatio: Double = 0.1) {
        self.maxTokens = maxTokens
        self.tokenRatio = tokenRatio
        tokens = maxTokens
    }

    var mayRetry: Bool { tokens > maxTokens / 2 }

    mutating func succeeded() {
        tokens = min(tokens + tokenRatio, maxTokens)
    }

    mutating func failed() {
        tokens = max(tokens - 1, 0)
    }
}
