import ApusPrimitives
package import Foundation

/// Milliseconds since 1970. Delays can outlast a process, so they are measured by the wall clock.
package typealias UnixTime = Int

extension Date {
    package init(unixTime: UnixTime) { self.init(timeIntervalSince1970: Double(unixTime) / 1000) }

    /// Dates before 1970 give 0.
    package var unixTime: UnixTime { Int(min(max(0, timeIntervalSince1970 * 1000), 1e15).rounded()) }
}

extension Duration {
    package var wholeMilliseconds: Int { Int(Swift.max(0, milliseconds)) }
}
