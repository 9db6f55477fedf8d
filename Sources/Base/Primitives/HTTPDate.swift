/// A point in time as HTTP writes it, to the second (RFC 9110, section 5.6.7).
package struct HTTPDate: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Seconds since the first of January 1970, UTC.
    package let unixSeconds: Int64

    /// - Parameter unixSeconds: clamped to the years 1 to 9999.
    package init(unixSeconds: Int64) {
        self.unixSeconds = min(max(unixSeconds, Self.first), Self.last)
    }

    /// Reads any of the three forms, `Sun, 06 Nov 1994 08:49:37 GMT`, `Sunday, 06-Nov-94 08:49:37 GMT` and
    /// `Sun Nov  6 08:49:37 1994`; nil for everything else, and for a day or a time of day that does not exist.
    ///
    /// The day of the week must be a valid name, but need not match the date, because many senders get it wrong.
    ///
    /// - Parameter now: seconds since 1970. A two-digit year means the latest such year that puts the time at most 50
    ///   years after `now`.
    package init?(_ text: String, now: Int64) {
        let text = Array(text.utf8.prefix(Self.longest + 1))
        guard let end = text.firstIndex(where: { $0 == UInt8(ascii: ",") || $0 == UInt8(ascii: " ") }) else {
            return nil
        }
        let (name, rest) = (text[..<end], text[end...])
        let isShort = Self.days.contains { $0.utf8.prefix(3).elementsEqual(name) }
        if isShort,
            let parts = Parts(rest, as: ", dd bbb yyyy hh:mm:ss GMT") ?? Parts(rest, as: " bbb _d hh:mm:ss yyyy")
        {
            guard let seconds = parts.unixSeconds(in: parts.year) else { return nil }
            self.init(unixSeconds: seconds)
        } else if Self.days.contains(where: { $0.utf8.elementsEqual(name) }),
            let parts = Parts(rest, as: ", dd-bbb-yy hh:mm:ss GMT"), let seconds = parts.unixSeconds(near: max(now, 0))
        {
            self.init(unixSeconds: seconds)
        } else {
            return nil
        }
    }

    /// `Sun, 06 Nov 1994 08:49:37 GMT`, the only form that is sent.
    package var description: String {
        let days = (unixSeconds - Self.first) / Self.secondsPerDay + Self.first / Self.secondsPerDay
        let second = unixSeconds - days * Self.secondsPerDay
        let date = CivilDate(daysSince1970: days)
        // The first of January 1970 was a Thursday. Adding a multiple of seven keeps the remainder non-negative.
        let weekday = Self.days[Int((days + 4 + 7_000_000) % 7)].prefix(3)
        return String(unsafeUninitializedCapacity: 29) { bytes in
            var end = 0
            func put(_ text: some Sequence<UInt8>) {
                for byte in text {
                    bytes.initializeElement(at: end, to: byte)
                    end += 1
                }
            }
            func put(_ number: Int64) {
                put(CollectionOfOne(UInt8(ascii: "0") + UInt8(number / 10)))
                put(CollectionOfOne(UInt8(ascii: "0") + UInt8(number % 10)))
            }
            put(weekday.utf8)
            put(", ".utf8)
            put(date.day)
            put(" ".utf8)
            put(Self.months[Int(date.month) - 1].utf8)
            put(" ".utf8)
            put(date.year / 100)
            put(date.year % 100)
            put(" ".utf8)
            put(second / 3600)
            put(":".utf8)
            put(second / 60 % 60)
            put(":".utf8)
            put(second % 60)
            put(" GMT".utf8)
            return end
        }
    }

    package static func < (left: HTTPDate, right: HTTPDate) -> Bool { left.unixSeconds < right.unixSeconds }

    /// `Wednesday, 06-Nov-94 08:49:37 GMT`
    private static let longest = 33
    private static let secondsPerDay: Int64 = 86_400
    private static let first = CivilDate(year: 1, month: 1, day: 1).daysSince1970 * secondsPerDay
    private static let last = CivilDate(year: 10_000, month: 1, day: 1).daysSince1970 * secondsPerDay - 1
    private static let days = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"]
    fileprivate static let months = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ]
}

/// The fields of a date after the day of the week.
private struct Parts {
    private(set) var year: Int64 = 0
    private var month: [UInt8] = []
    private var day: Int64 = 0
    private var hour: Int64 = 0
    private var minute: Int64 = 0
    private var second: Int64 = 0

    /// - Parameter layout: `d`, `y`, `h`, `m` and `s` stand for digits, `b` for a letter of the month, `_` for a digit or a
    ///   space in its place, and anything else for itself.
    init?(_ text: ArraySlice<UInt8>, as layout: StaticString) {
        guard text.count == layout.utf8CodeUnitCount else { return nil }
        for (offset, byte) in text.enumerated() {
            let mark = layout.utf8Start[offset]
            let taken =
                switch mark {
                case UInt8(ascii: "d"): Self.add(byte, to: &day)
                case UInt8(ascii: "_"): byte == UInt8(ascii: " ") || Self.add(byte, to: &day)
                case UInt8(ascii: "y"): Self.add(byte, to: &year)
                case UInt8(ascii: "h"): Self.add(byte, to: &hour)
                case UInt8(ascii: "m"): Self.add(byte, to: &minute)
                case UInt8(ascii: "s"): Self.add(byte, to: &second)
                default: byte == mark
                }
            if mark == UInt8(ascii: "b") { month.append(byte) } else if !taken { return nil }
        }
    }

    private static func add(_ byte: UInt8, to number: inout Int64) -> Bool {
        guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) else { return false }
        number = number * 10 + Int64(byte - UInt8(ascii: "0"))
        return true
    }

    /// A leap second maps to the following second, as usual in Unix time.
    func unixSeconds(in year: Int64) -> Int64? {
        guard let index = HTTPDate.months.firstIndex(where: { $0.utf8.elementsEqual(month) }) else { return nil }
        let date = CivilDate(year: year, month: Int64(index) + 1, day: day)
        guard year >= 1, date.exists, hour < 24, minute < 60, second <= 60 else { return nil }
        return date.daysSince1970 * 86_400 + hour * 3600 + minute * 60 + second
    }

    /// Resolves a two-digit year relative to `now`.
    func unixSeconds(near now: Int64) -> Int64? {
        var limit = CivilDate(daysSince1970: now / 86_400)
        limit.year += 50
        let latest = limit.year - (limit.year - year) % 100
        let bound = limit.daysSince1970 * 86_400 + now % 86_400
        if let seconds = unixSeconds(in: latest), seconds <= bound { return seconds }
        return unixSeconds(in: latest - 100)
    }
}
