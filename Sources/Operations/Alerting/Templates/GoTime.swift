import ApusPrimitives
import ApusText
import Foundation

struct GoTime: Sendable, Encodable, CustomStringConvertible {
    struct Fields {
        var year: Int = 0
        var month: Int = 1
        var day: Int = 1
        var hour: Int = 0
        var minute: Int = 0
        var second: Int = 0
        var nanosecond: Int = 0
        /// In seconds east of UTC.
        var offset: Int = 0

        var date: CivilDate { CivilDate(year: Int64(year), month: Int64(month), day: Int64(day)) }
        /// 0 is Sunday.
        var weekday: Int { (Int(date.daysSince1970) % 7 + 11) % 7 }
        var yearDay: Int { Int(date.daysSince1970 - Fields(year: year).date.daysSince1970) + 1 }
        var daysInMonth: Int { (29...31).last { Fields(year: year, month: month, day: $0).date.exists } ?? 28 }
    }

    static let months: [String] = [
        "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November",
        "December",
    ]
    static let weekdays: [String] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"]
    /// The beginning of the year 1, which is the end of an alert that still fires.
    static let zero: GoTime = GoTime(Fields(year: 1), zone: .gmt)
    private static let second: Int128 = 1_000_000_000
    /// Covers the years 0 to 9999, for which `CivilDate` is defined.
    private static let range: ClosedRange<Int128> = (-62_167_219_200 * second)...(253_402_300_799 * second)

    /// The nanoseconds since 1970.
    let nanoseconds: Int128
    let zone: TimeZone

    init(nanoseconds: Int128, zone: TimeZone) {
        self.nanoseconds = min(max(nanoseconds, Self.range.lowerBound), Self.range.upperBound)
        self.zone = zone
    }

    init(milliseconds: Int64) { self.init(nanoseconds: Int128(milliseconds) * 1_000_000, zone: .gmt) }

    init(_ fields: Fields, zone: TimeZone) {
        let ofDay: Int = fields.hour * 3600 + fields.minute * 60 + fields.second
        let seconds: Int = Int(fields.date.daysSince1970) * 86_400 + ofDay - fields.offset
        self.init(nanoseconds: Int128(seconds) * Self.second + Int128(fields.nanosecond), zone: zone)
    }

    var unixSeconds: Int { Int(nanoseconds / Self.second) - (nanoseconds % Self.second < 0 ? 1 : 0) }

    var fields: Fields {
        let offset: Int = zone.secondsFromGMT(for: Date(timeIntervalSince1970: Double(unixSeconds)))
        let local: Int = unixSeconds + offset
        let ofDay: Int = (local % 86_400 + 86_400) % 86_400
        let date: CivilDate = CivilDate(daysSince1970: Int64((local - ofDay) / 86_400))
        return Fields(
            year: Int(date.year), month: Int(date.month), day: Int(date.day), hour: ofDay / 3600,
            minute: ofDay / 60 % 60, second: ofDay % 60,
            nanosecond: Int(nanoseconds - Int128(unixSeconds) * Self.second), offset: offset)
    }

    var description: String { formatted("2006-01-02 15:04:05.999999999 -0700 MST") }
    var rfc3339: String { formatted("2006-01-02T15:04:05.999999999Z07:00") }

    func encode(to encoder: any Encoder) throws { try rfc3339.encode(to: encoder) }

    func moved(to zone: TimeZone) -> GoTime { GoTime(nanoseconds: nanoseconds, zone: zone) }

    func adding(_ duration: Int128) -> GoTime { GoTime(nanoseconds: nanoseconds + duration, zone: zone) }

    /// Keeps the time of day, also across a change of the offset.
    func adding(months: Int, days: Int) -> GoTime {
        var moved: Fields = fields
        let total: Int = max(0, moved.year * 12 + moved.month - 1 + months)
        moved.year = total / 12
        moved.month = total % 12 + 1
        moved.day += days
        moved.offset = GoTime(moved, zone: zone).fields.offset
        return GoTime(moved, zone: zone)
    }

    /// Returns the difference in nanoseconds, which saturates at 292 years as in Go.
    func since(_ other: GoTime) -> Int { Int(clamping: nanoseconds - other.nanoseconds) }
}

extension TimeZone {
    private static let maxFileBytes: Int = 1 << 16

    /// Returns the zone with an IANA name, `UTC` or `Local`.
    static func location(_ name: String) -> TimeZone? {
        name == "UTC" || name.isEmpty ? .gmt : name == "Local" ? .current : TimeZone(identifier: name)
    }

    /// Returns the abbreviation for an offset from the system's zone file (RFC 8536). Foundation has `GMT+1` for `CET`.
    func abbreviation(offset: Int) -> String? {
        guard self != .gmt else { return "UTC" }
        guard let bytes = try? TextFile.bytes(at: "/usr/share/zoneinfo/\(identifier)", maxBytes: Self.maxFileBytes)
        else { return nil }
        return try? Self.abbreviation(offset: offset, in: bytes)
    }

    private static func abbreviation(offset: Int, in file: [UInt8]) throws -> String? {
        var reader: ByteReader = ByteReader(file)
        func number(_ bytes: ArraySlice<UInt8>) -> Int { bytes.reduce(0) { $0 << 8 | Int($1) } }
        var found: String?
        // The block with 32-bit times may be empty, and the one with 64-bit times follows it.
        for timeBytes in [4, 8] {
            _ = try reader.read(raw: 20)
            let counts: [Int] = try (0..<6).map { _ in number(try reader.read(raw: 4)) }
            _ = try reader.read(raw: counts[3] * timeBytes)
            let transitions: ArraySlice<UInt8> = try reader.read(raw: counts[3])
            let types: ArraySlice<UInt8> = try reader.read(raw: counts[4] * 6)
            let names: ArraySlice<UInt8> = try reader.read(raw: counts[5])
            _ = try reader.read(raw: counts[2] * (timeBytes + 4) + counts[1] + counts[0])
            for index in [0] + transitions {
                let type: ArraySlice<UInt8> = types.dropFirst(Int(index) * 6).prefix(6)
                guard Int(Int32(truncatingIfNeeded: number(type.prefix(4)))) == offset else { continue }
                found = String(decoding: names.dropFirst(number(type.suffix(1))).prefix { $0 != 0 }, as: UTF8.self)
            }
        }
        return found
    }
}
