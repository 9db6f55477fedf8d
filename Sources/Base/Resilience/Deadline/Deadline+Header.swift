public import ApusPrimitives

/// A deadline is sent as the remaining milliseconds, because machines do not share a clock.
extension Deadline {
    public static let headerName = "apus-timeout-ms"

    /// The largest valid header value: one day.
    @usableFromInline
    package static let maximumHeaderMilliseconds: Int64 = 86_400_000

    /// Returns the remaining time in milliseconds, rounded down so that no hop extends the deadline. The result is at
    /// least 1 and at most `maximumHeaderMilliseconds`.
    ///
    /// A call whose deadline has passed should not be sent at all; check `hasPassed(at:)` first.
    public func headerValue(at now: MonotonicTime) -> String {
        let milliseconds = remaining(at: now).milliseconds
        return String(min(max(milliseconds, 1), Self.maximumHeaderMilliseconds))
    }

    /// Parses a header value: the remaining milliseconds, 1 to 86,400,000, in up to 8 digits. Anything else gives nil.
    @inlinable
    public init?(headerValue: some StringProtocol, at now: MonotonicTime) {
        let digits = headerValue.utf8
        guard (1...8).contains(digits.count) else { return nil }
        var milliseconds: Int64 = 0
        for digit in digits {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(digit) else { return nil }
            milliseconds = milliseconds * 10 + Int64(digit - UInt8(ascii: "0"))
        }
        guard (1...Self.maximumHeaderMilliseconds).contains(milliseconds) else { return nil }
        self.init(after: .milliseconds(milliseconds), from: now)
    }
}
