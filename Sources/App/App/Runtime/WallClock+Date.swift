public import ApusRuntime
public import Foundation

extension WallClock {
    /// The current time. Unlike `Date()`, it follows the clock of a test.
    public var date: Date { Date(timeIntervalSince1970: Double(milliseconds) / 1_000) }
}
