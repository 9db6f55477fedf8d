/// The cards of the test bank. Any other valid number is declined.
enum TestCard: String, CaseIterable, Sendable {
    case approves = "4242424242424242"
    case declines = "4000000000000002"
    /// Approved, after `bank_slow_milliseconds`.
    case isSlow = "4000000000009995"
    /// The bank takes the money, but its response is lost the first `bank_failures_after_charge` times for an order.
    case failsAfterCharging = "4000000000000119"
    /// The bank takes the money, but its response is always lost.
    case alwaysFailsAfterCharging = "4000000000000341"
}
