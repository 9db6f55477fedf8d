import ApusPrimitives

/// HTTP's `Retry-After` (RFC 9110, section 10.2.3).
extension RetryDecision {
    /// Creates the decision for a `Retry-After` value; nil if the value is invalid.
    ///
    /// - Parameters:
    ///   - value: seconds, capped at 999,999,999, or a date in any form that `HTTPDate` reads.
    ///   - unixSeconds: the current time, which converts a date to a wait. A past date means no wait.
    package init?(retryAfterHeader value: String, unixSeconds: Int64) {
        if !value.isEmpty, value.utf8.allSatisfy({ (0x30...0x39).contains($0) }) {
            self = .retryAfter(.seconds(min(Int64(value) ?? .max, 999_999_999)))
        } else if let date = HTTPDate(value, now: unixSeconds) {
            self = .retryAfter(.seconds(max(date.unixSeconds - unixSeconds, 0)))
        } else {
            return nil
        }
    }
}
