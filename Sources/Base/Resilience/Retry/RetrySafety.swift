/// Whether a call is idempotent, and can therefore be retried.
public enum RetrySafety: String, Hashable, Sendable, CaseIterable, Codable {
    /// The call is inherently idempotent: it reads, or sets a fixed value.
    case safe
    /// The call carries an idempotency key, by which the callee detects a duplicate.
    case idempotentByKey = "idempotent-by-key"
    /// The call is not idempotent, so it is retried only if it definitely did not start.
    case never

    /// Derives the safety of an HTTP request from its method (RFC 9110, section 9.2.2) and its `Idempotency-Key`.
    ///
    /// - Parameter method: in upper case.
    public init(method: String, hasIdempotencyKey: Bool = false) {
        switch method {
        case "GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE": self = .safe
        default: self = hasIdempotencyKey ? .idempotentByKey : .never
        }
    }

    /// Returns the decision of `RetryDecision.standard` if a retry is safe, and otherwise `.stop`.
    ///
    /// - Parameter notBegun: whether the callee definitely did not start the call: it was unreachable, or reported that
    ///   it had not started. This need not be passed for a `ResilienceError` whose `isBeforeSending` is true.
    public func decision(on error: any Error, notBegun: Bool = false) -> RetryDecision {
        guard self == .never, !notBegun else { return .standard(error) }
        return (error as? ResilienceError)?.isBeforeSending == true ? .standard(error) : .stop
    }
}

extension ResilienceError {
    /// Whether the call was rejected before any attempt was sent.
    public var isBeforeSending: Bool {
        guard cause == nil else { return false }
        switch code.rawValue {
        case "circuit-open", "throttled", "rate-limited", "bulkhead-full", "overloaded": return true
        default: return false
        }
    }
}
