import ApusPrimitives

/// HTTP's `Retry-After` (RFC 9110, section 10.2.3).
extension RetryDecision {
    /// What an answer with this header field asks for; nil for a value that cannot be understood.
    ///
    /// - Parameters:
    ///   - value: a number of seconds, of which more than 999,999,999 count as that; or a date in any form that `HTTPDate` reads.
    ///   - unixSeconds: the time of day, by which a date is a wait. A date that has passed is now.
    public init?(retryAfterHeader value: String, unixSeconds: Int64) {
        if !value.isEmpty, value.utf8.allSatisfy({ (0x30...0x39).contains($0) }) {
            self = .retryAfter(.seconds(min(Int64(value) ?? .max, 999_999_999)))
        } else if let date = HTTPDate(value, now: unixSeconds) {
            self = .retryAfter(.seconds(max(date.unixSeconds - unixSeconds, 0)))
        } else {
            return nil
        }
    }
}
