import ApusPrimitives

/// A date, a time of day or both, as programs and spreadsheets write them: `2026-03-01T14:05:00.5+01:00`, `01.03.2026`,
/// `3/1/26 2:05 PM`, `Mar 1, 2026 @ 14:05:00.000`, `Sun Mar 1 14:05:00 UTC 2026`, `2026年3月1日 14:05`, `14:05`.
struct WrittenTime {
    enum DateOrder: String, CaseIterable { case dmy, mdy, ymd }

    private static let maxBytes: Int = 100

    /// The seconds since midnight, or nil for a date alone.
    private(set) var clock: Double?
    /// The seconds ahead of UTC, or nil if the text names no zone or an ambiguous one.
    private(set) var offset: Double?
    /// The three parts of the date in the order of the text, or none.
    private var parts: [Token] = []

    init?(_ text: String) {
        guard text.utf8.count <= Self.maxBytes, var tokens = Token.split(text)?[...] else { return nil }
        var isAfternoon: Bool?
        while let token = tokens.popFirst() {
            if !token.isNumber {
                if let halfDay = Self.halfDays[token.text] {
                    isAfternoon = halfDay
                } else if parts.count < 3, Self.months[token.text] != nil {
                    parts.append(token)
                } else if clock != nil, let hours = Self.zones[token.text] {
                    offset = offset ?? hours * 3600
                } else if !Self.fillers.contains(token.text), clock == nil || !token.mayBeZone {
                    return nil
                }
            } else if clock == nil, parts.count == 3 || token.digits <= 2 && tokens.first?.mark == ":" {
                guard readClock(from: token, &tokens) else { return nil }
            } else if clock != nil, token.mark == "+" || token.mark == "-" && parts.count != 1 && parts.count != 2 {
                guard readOffset(from: token, &tokens) else { return nil }
            } else if parts.isEmpty, [8, 12, 14].contains(token.digits), ["19", "20"].contains(token.text.prefix(2)) {
                parts = [token.slice(0..<4), token.slice(4..<6), token.slice(6..<8)]
                if token.digits > 8, !readClock(from: token.slice(8..<token.digits), &tokens) { return nil }
            } else {
                guard parts.count < 3 else { return nil }
                parts.append(token)
            }
        }
        if let isAfternoon {
            guard let time = clock, time < 13 * 3600 else { return nil }
            clock = time.truncatingRemainder(dividingBy: 12 * 3600) + (isAfternoon ? 12 * 3600 : 0)
        }
        guard hasDate ? DateOrder.allCases.contains(where: { date($0) != nil }) : clock != nil else { return nil }
    }

    var hasDate: Bool { !parts.isEmpty }

    /// Whether the date looks like `26-03-01`, whose first number is the more recent year.
    var mayBeginWithYear: Bool {
        hasDate && parts[1].isNumber && parts[1].mark == "-" && parts[0].value > parts[2].value
    }

    /// Returns the seconds since 1970 that a wall clock in the text's zone shows, or nil if there is no such day.
    func wallSeconds(_ order: DateOrder) -> Double? {
        hasDate ? date(order).map { Double($0.daysSince1970) * 86_400 + (clock ?? 0) } : clock
    }

    /// Returns a time such as `2026-03-01 14:05:00`.
    static func text(seconds: Double) -> String {
        let whole = Int64(seconds.rounded())
        let ofDay = (whole % 86_400 + 86_400) % 86_400
        let date = CivilDate(daysSince1970: (whole - ofDay) / 86_400)
        func two(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }
        return "\(date.year)-\(two(date.month))-\(two(date.day)) "
            + "\(two(ofDay / 3600)):\(two(ofDay / 60 % 60)):\(two(ofDay % 60))"
    }

    /// A year of four digits, the name of a month, or dots as separators overrule `order`.
    private func date(_ order: DateOrder) -> CivilDate? {
        guard parts.count == 3 else { return nil }
        var (day, month, year) = (parts[0], parts[1], parts[2])
        if !day.isNumber {
            swap(&day, &month)
        } else if day.digits == 4 || order == .ymd && year.digits <= 2 {
            swap(&day, &year)
        } else if order == .mdy, month.isNumber, month.mark != "." {
            swap(&day, &month)
        }
        guard year.isNumber, year.digits == 2 || year.digits == 4, day.isNumber, day.digits <= 2,
            let number = month.isNumber && month.digits <= 2 ? month.value : Self.months[month.text]
        else { return nil }
        let century: Int = year.digits == 4 ? 0 : year.value < 70 ? 2000 : 1900
        let date = CivilDate(year: Int64(century + year.value), month: Int64(number), day: Int64(day.value))
        return date.exists ? date : nil
    }

    /// Reads `14:05:00.5`, `14.05`, `14h05`, `140500` or `14`.
    private mutating func readClock(from first: Token, _ tokens: inout ArraySlice<Token>) -> Bool {
        guard first.mark != "." || tokens.first?.mark == ":", [1, 2, 4, 6].contains(first.digits) else { return false }
        var fields: [Int] = stride(from: 0, to: first.digits, by: 2).map { first.slice($0..<$0 + 2).value }
        while fields.count < 3 {
            if let word = tokens.first, Self.clockWords.contains(word.text) {
                tokens.removeFirst()
            } else if tokens.first?.mark != ":", tokens.first?.mark != "." {
                break
            }
            guard let field = tokens.first, field.isNumber, field.digits <= 2 else { break }
            fields.append(tokens.removeFirst().value)
        }
        guard fields[0] <= 24, fields.dropFirst().allSatisfy({ $0 <= 60 }), hasDate || fields.count > 1 else {
            return false
        }
        var seconds = Double(zip(fields, [3600, 60, 1]).map { $0 * $1 }.reduce(0, +))
        if fields.count == 3, let next = tokens.first, next.isNumber, ".,:".unicodeScalars.contains(next.mark) {
            seconds += Double("0." + tokens.removeFirst().text) ?? 0
        }
        clock = seconds
        return true
    }

    /// Reads `+01`, `+0100` or `+01:00`.
    private mutating func readOffset(from first: Token, _ tokens: inout ArraySlice<Token>) -> Bool {
        guard first.digits <= 4 else { return false }
        let hours: Int = first.digits <= 2 ? first.value : first.value / 100
        var minutes: Int = first.digits <= 2 ? 0 : first.value % 100
        if let next = tokens.first, next.isNumber, next.mark == ":" { minutes = tokens.removeFirst().value }
        guard hours <= 14, minutes < 60 else { return false }
        offset = Double(hours * 3600 + minutes * 60) * (first.mark == "-" ? -1 : 1)
        return true
    }
}
