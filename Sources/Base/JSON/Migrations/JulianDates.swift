import ApusText
import Foundation

/// Reads the dates of events that version 0.3.0 or earlier has stored.
///
/// Foundation wrote them in whole seconds, and in the Julian calendar before 15 October 1582. Such a date is now stored
/// with a fraction (`ISOTime.Precision.stored`), so its spelling shows its calendar.
enum JulianDates {
    /// Returns the date of a stored text in either calendar, or nil if it is no date.
    static func date(from text: String) -> Date? {
        let time: ISOTime? = ISOTime(text)
        if let time, time.fractionDigits > 0 || time.unixSeconds >= ISOTime.firstGregorianSecond { return time.date }
        // Foundation also parses days that do not exist, so it reads only what it would have written itself.
        let style = Date.ISO8601FormatStyle()
        guard let date = try? style.parse(text), style.format(date) == text else { return time?.date }
        return date
    }
}
