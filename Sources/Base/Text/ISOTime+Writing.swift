import ApusPrimitives
package import Foundation

extension ISOTime {
    /// How much of a date's fraction is kept.
    package enum Precision: Sendable {
        /// Three digits, which are truncated.
        case milliseconds
        /// The fewest of 0, 3, 6 or 9 digits that are read as the same date.
        case exact
        /// As `exact`, but with at least three digits before 15 October 1582, except for `distantPast`. In stored
        /// events, such a date without a fraction is in the Julian calendar.
        case stored
    }

    package static let maxTextBytes: Int = 30
    private static let secondsTo2001: Int64 = 978_307_200

    /// Returns nil for a date outside the years 1 to 9999, other than `distantPast`.
    package init?(_ date: Date, precision: Precision) {
        let isFirst: Bool = date == .distantPast
        let interval: Double =
            isFirst ? Double(Self.firstSecond - Self.secondsTo2001) : date.timeIntervalSinceReferenceDate
        let unix: Double = interval + Double(Self.secondsTo2001)
        guard unix >= Double(Self.firstSecond), unix <= Double(Self.endSecond) else { return nil }
        let seconds: Int64 = Int64(floor(interval)) + Self.secondsTo2001
        let nanoseconds = Int64(((interval - floor(interval)) * 1e9).rounded())
        func time(digits: Int, unit: Int64, adding slack: Int64) -> ISOTime {
            let fraction: Int64 = (nanoseconds + slack) / unit * unit
            let whole: Int64 = seconds + fraction / 1_000_000_000
            // The last microsecond of 9999, with which clients say "never", is rounded up when it is read.
            guard whole < Self.endSecond else {
                return ISOTime(unixSeconds: whole - 1, nanoseconds: 1_000_000_000 - unit, fractionDigits: digits)
            }
            return ISOTime(unixSeconds: whole, nanoseconds: fraction % 1_000_000_000, fractionDigits: digits)
        }
        switch precision {
        // A `Double` that is meant as .123 s may be .122999….
        case .milliseconds: self = time(digits: 3, unit: 1_000_000, adding: 10_000)
        case .exact, .stored:
            self = time(digits: 0, unit: 1_000_000_000, adding: 0)
            let looksJulian: Bool = precision == .stored && seconds < Self.firstGregorianSecond && !isFirst
            guard looksJulian || self.date != date else { return }
            self = time(digits: 3, unit: 1_000_000, adding: 500_000)
            guard self.date != date else { return }
            self = time(digits: 6, unit: 1_000, adding: 500)
            if self.date != date { self = time(digits: 9, unit: 1, adding: 0) }
        }
    }

    /// The time in RFC 3339 and UTC, such as `2026-01-31T14:05:00.500Z`.
    package var text: String { String(unsafeUninitializedCapacity: Self.maxTextBytes, initializingUTF8With: write) }

    /// Writes `text` to a buffer of `maxTextBytes`, and returns its length.
    package func write(to buffer: UnsafeMutableBufferPointer<UInt8>) -> Int {
        let second: Int64 = (unixSeconds % 86_400 + 86_400) % 86_400
        let day = CivilDate(daysSince1970: (unixSeconds - second) / 86_400)
        @inline(__always)
        func write(_ number: Int64, at start: Int, digits: Int, then separator: Unicode.Scalar) {
            var rest = UInt32(number)
            for offset in 1...digits {
                buffer[start + digits - offset] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            buffer[start + digits] = UInt8(ascii: separator)
        }
        write(day.year, at: 0, digits: 4, then: "-")
        write(day.month, at: 5, digits: 2, then: "-")
        write(day.day, at: 8, digits: 2, then: "T")
        write(second / 3_600, at: 11, digits: 2, then: ":")
        write(second / 60 % 60, at: 14, digits: 2, then: ":")
        write(second % 60, at: 17, digits: 2, then: ".")
        if fractionDigits > 0 { write(nanoseconds, at: 20, digits: 9, then: "Z") }
        let end: Int = fractionDigits == 0 ? 19 : 20 + min(fractionDigits, 9)
        buffer[end] = UInt8(ascii: "Z")
        return end + 1
    }
}
