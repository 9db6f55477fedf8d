import ApusSecurity
import Foundation

extension WallClock {
    /// A stored time that is further ahead than this means that the clock was set back. Less is the disagreement of instances.
    static let toleranceMilliseconds: Int64 = 10_000

    /// Returns the time between two results of `text(milliseconds:)`; nil for others, or an end before the start.
    static func milliseconds(from start: String, to end: String) -> Int? {
        let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
        guard let start = try? style.parse(start), let end = try? style.parse(end), end >= start else { return nil }
        return Int((end.timeIntervalSince(start) * 1000).rounded())
    }
}
