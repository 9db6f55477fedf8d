import ApusPrimitives
import Foundation

/// The wall clock, and its RFC 3339 text.
package enum Timestamp {
    package static var unixNanoseconds: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    /// UTC, three decimals, for the years 1970 to 9999.
    package static func text(unixMilliseconds: Int64) -> String {
        let seconds = unixMilliseconds / 1000
        let (days, second) = (seconds / 86_400, seconds % 86_400)
        let date = CivilDate(daysSince1970: days)
        let template: StaticString = "0000-00-00T00:00:00.000Z"
        return String(unsafeUninitializedCapacity: template.utf8CodeUnitCount) { text in
            let count = template.withUTF8Buffer { text.initialize(fromContentsOf: $0) }
            func write(_ number: Int64, at places: Range<Int>) {
                var rest = number.magnitude
                for place in places.reversed() { (text[place], rest) = (UInt8(48 + rest % 10), rest / 10) }
            }
            write(date.year, at: 0..<4)
            write(date.month, at: 5..<7)
            write(date.day, at: 8..<10)
            write(second / 3600, at: 11..<13)
            write(second / 60 % 60, at: 14..<16)
            write(second % 60, at: 17..<19)
            write(unixMilliseconds % 1000, at: 20..<23)
            return count
        }
    }
}
