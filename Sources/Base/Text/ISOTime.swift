import ApusPrimitives
public import Foundation

/// A time as ISO 8601 text has it. The calendar is the Gregorian one, also before 1582, as in PostgreSQL and Go.
///
/// Foundation's parser turns the 30th of February into a day of March, and ignores any text after the zone.
public struct ISOTime: Hashable, Sendable {
    /// The spellings that are accepted.
    public enum Syntax: Sendable {
        /// A day, a time with seconds, and a zone: `2026-01-31T14:05:00.5+01:00`. The offset may also be `+0100` or `+01`.
        case rfc3339
        /// Also what databases print and people type: `2026-01-31 14:05`, `2026-01-31`, or `UTC` as the zone. Without
        /// a zone, the time is in UTC.
        case relaxed
    }

    /// The whole seconds since 1970.
    public private(set) var unixSeconds: Int64
    /// The fraction of the second, truncated: 0 to 999,999,999.
    public private(set) var nanoseconds: Int64 = 0
    /// The number of digits of the fraction; 0 if there is none.
    public private(set) var fractionDigits: Int = 0
    /// Whether the text names only a day, which begins at this time.
    public private(set) var isDay: Bool = true

    /// The start of the year 1, in seconds since 1970. It stands for `Date.distantPast`, which is two days earlier.
    package static let firstSecond: Int64 = -62_135_596_800
    /// The start of 15 October 1582, in seconds since 1970. Before it, Foundation uses the Julian calendar.
    package static let firstGregorianSecond: Int64 = -12_219_292_800
    /// The start of the year 10000, in seconds since 1970.
    static let endSecond: Int64 = 253_402_300_800

    package init(unixSeconds: Int64, nanoseconds: Int64, fractionDigits: Int) {
        self.unixSeconds = unixSeconds
        self.nanoseconds = nanoseconds
        self.fractionDigits = fractionDigits
        isDay = false
    }

    /// Parses the whole text. Returns nil for another syntax, and for a day, a time or an offset that does not exist,
    /// including the year 0, `24:00:00` and a leap second.
    public init?(_ text: String, syntax: Syntax = .rfc3339) {
        var text: String = text
        guard let time = text.withUTF8({ ISOTime(bytes: $0, syntax: syntax) }) else { return nil }
        self = time
    }

    private init?(bytes: UnsafeBufferPointer<UInt8>, syntax: Syntax) {
        var reader = Reader(rest: bytes[...])
        let isRelaxed: Bool = syntax == .relaxed
        let digits: ClosedRange<Int> = isRelaxed ? 1...2 : 2...2
        guard let year = reader.number(in: 1...9_999, digits: 4...4), reader.skip("-"),
            let month = reader.number(in: 1...12, digits: digits), reader.skip("-"),
            let day = reader.number(in: 1...31, digits: digits),
            case let date = CivilDate(year: year, month: month, day: day), date.exists
        else { return nil }
        unixSeconds = date.daysSince1970 * 86_400

        let hasSpace: Bool = isRelaxed && reader.skip(" ")
        if hasSpace ? reader.isAtDigit : reader.skip("t") {
            guard let hour = reader.number(in: 0...23, digits: digits), reader.skip(":"),
                let minute = reader.number(in: 0...59)
            else { return nil }
            isDay = false
            unixSeconds += hour * 3_600 + minute * 60
            guard reader.skip(":") ? readSeconds(&reader) : isRelaxed else { return nil }
            if isRelaxed { _ = reader.skip(" ") }
        }

        if isRelaxed, reader.rest.isEmpty { return }
        guard isRelaxed || !isDay else { return nil }
        if !reader.skip("z"), !(isRelaxed && reader.skipUTC()) {
            guard !isDay, let offset = reader.offsetSeconds() else { return nil }
            unixSeconds -= offset
        }
        // An offset can move a time out of the years that can be stored and sent.
        guard reader.rest.isEmpty, (Self.firstSecond..<Self.endSecond).contains(unixSeconds) else { return nil }
    }

    /// The whole milliseconds since 1970.
    public var unixMilliseconds: Int64 { unixSeconds * 1_000 + nanoseconds / 1_000_000 }

    /// The time as a `Date`; `distantPast` for the start of the year 1.
    public var date: Date {
        if unixSeconds == Self.firstSecond, nanoseconds == 0 { return .distantPast }
        let fraction: Double = Double(nanoseconds) / 1e9
        // Up to microseconds, the result equals the date that a program makes from the same number of seconds since
        // 1970. Further digits need the finer steps of a `Date`, which counts from 2001.
        if fractionDigits <= 6 { return Date(timeIntervalSince1970: Double(unixSeconds) + fraction) }
        let seconds: Double = Double(unixSeconds) - Date.timeIntervalBetween1970AndReferenceDate
        return Date(timeIntervalSinceReferenceDate: seconds + fraction)
    }

    private mutating func readSeconds(_ reader: inout Reader) -> Bool {
        guard let second = reader.number(in: 0...59) else { return false }
        unixSeconds += second
        guard reader.skip(".") || reader.skip(",") else { return true }
        var unit: Int64 = 1_000_000_000
        while let digit = reader.number(in: 0...9, digits: 1...1) {
            unit /= 10
            nanoseconds += digit * unit
            fractionDigits += 1
        }
        return fractionDigits > 0
    }

    private struct Reader {
        var rest: Slice<UnsafeBufferPointer<UInt8>>

        var isAtDigit: Bool { rest.first.map { $0 &- UInt8(ascii: "0") < 10 } ?? false }

        /// Skips an ASCII character if it comes next, in either case. It must be given in lowercase.
        mutating func skip(_ character: Unicode.Scalar) -> Bool {
            let wanted = UInt8(ascii: character)
            guard let byte = rest.first, byte == wanted || wanted >= UInt8(ascii: "a") && byte | 0x20 == wanted else {
                return false
            }
            rest.removeFirst()
            return true
        }

        mutating func skipUTC() -> Bool {
            var ahead: Reader = self
            guard ahead.skip("u"), ahead.skip("t"), ahead.skip("c") else { return false }
            self = ahead
            return true
        }

        mutating func number(in range: ClosedRange<Int64>, digits: ClosedRange<Int> = 2...2) -> Int64? {
            var value: Int64 = 0
            var count: Int = 0
            while count < digits.upperBound, isAtDigit, let byte = rest.popFirst() {
                value = value * 10 + Int64(byte - UInt8(ascii: "0"))
                count += 1
            }
            return digits.contains(count) && range.contains(value) ? value : nil
        }

        mutating func offsetSeconds() -> Int64? {
            let isWest: Bool = skip("-")
            guard isWest || skip("+"), let hours = number(in: 0...23),
                let minutes = skip(":") || isAtDigit ? number(in: 0...59) : 0
            else { return nil }
            return (hours * 3_600 + minutes * 60) * (isWest ? -1 : 1)
        }
    }
}
