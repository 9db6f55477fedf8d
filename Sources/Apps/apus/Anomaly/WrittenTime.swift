import ApusPrimitives

/// A date with or without a time of day, as programs and spreadsheets write it: `2026-03-01T14:05:00.5+01:00`,
/// `2026/03/01 14:05`, `01.03.2026`, `3/1/26 2:05 PM`, `1 Mar 2026`, `March 1, 2026`.
struct WrittenTime {
    private static let months = [
        "january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november",
        "december",
    ]

    /// What the date is if the day stands before the month, and if after; `nil` where the calendar has no such day.
    private let dayFirst: CivilDate?
    private let monthFirst: CivilDate?
    /// Since midnight, less the offset of the time zone.
    private let seconds: Double

    init?(_ text: String) {
        var rest = Substring(text.lowercased())
        var parts: [Substring] = []
        while parts.count < 3 {
            let part = rest.first?.isLetter == true ? rest.take(while: \.isLetter) : rest.take(while: \.isNumber)
            guard !part.isEmpty, part.count <= 9 else { return nil }
            parts.append(part)
            _ = rest.take { "-/., ".contains($0) }
        }
        guard let dates = Self.dates(parts, isDotted: text.dropFirst(parts[0].count).first == "."),
            dates.dayFirst != nil || dates.monthFirst != nil,
            let seconds = rest.isEmpty ? 0 : Self.timeOfDay(rest.trimmingPrefix("t"))
        else { return nil }
        (dayFirst, monthFirst, self.seconds) = (dates.dayFirst, dates.monthFirst, seconds)
    }

    /// Since 1970. A time without a zone counts as UTC.
    func seconds(isDayFirst: Bool) -> Double? {
        (isDayFirst ? dayFirst : monthFirst).map { Double($0.daysSince1970) * 86_400 + seconds }
    }

    /// `2026-03-01 14:05:00`.
    static func text(seconds: Double) -> String {
        let whole = Int64(seconds.rounded())
        let ofDay = (whole % 86_400 + 86_400) % 86_400
        let date = CivilDate(daysSince1970: (whole - ofDay) / 86_400)
        func two(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }
        return "\(date.year)-\(two(date.month))-\(two(date.day)) "
            + "\(two(ofDay / 3600)):\(two(ofDay / 60 % 60)):\(two(ofDay % 60))"
    }

    private static func dates(_ parts: [Substring], isDotted: Bool) -> (dayFirst: CivilDate?, monthFirst: CivilDate?)? {
        func date(year: Substring, month: Substring, day: Substring) -> CivilDate? {
            let named = month.count < 3 ? nil : months.firstIndex { $0.hasPrefix(month) }.map { Int64($0 + 1) }
            guard year.count == 2 || year.count == 4, let number = Int64(year), let month = named ?? Int64(month),
                let day = Int64(day)
            else { return nil }
            let date = CivilDate(
                year: number + (year.count == 4 ? 0 : number < 70 ? 2000 : 1900), month: month, day: day)
            return date.exists ? date : nil
        }
        if parts[0].count == 4, parts[0].first?.isNumber == true {
            let date = date(year: parts[0], month: parts[1], day: parts[2])
            return (date, date)
        }
        let dayFirst = date(year: parts[2], month: parts[1], day: parts[0])
        return (dayFirst, isDotted ? dayFirst : date(year: parts[2], month: parts[0], day: parts[1]))
    }

    private static func timeOfDay(_ text: Substring) -> Double? {
        var rest = text
        let clock = rest.take { $0.isNumber || ":.,".contains($0) }.replacing(",", with: ".")
            .split(separator: ":", omittingEmptySubsequences: false).map { Double($0) ?? .infinity }
        guard (2...3).contains(clock.count), clock[0] <= 24, clock.dropFirst().allSatisfy({ $0 <= 60 }) else {
            return nil
        }
        var hour = clock[0]
        rest.removeAll { $0 == " " || $0 == "." || $0 == ":" }
        if rest.hasPrefix("am") || rest.hasPrefix("pm") {
            guard hour <= 12 else { return nil }
            hour = hour.truncatingRemainder(dividingBy: 12) + (rest.hasPrefix("pm") ? 12 : 0)
            rest.removeFirst(2)
        }
        let local = hour * 3600 + clock[1] * 60 + (clock.count == 3 ? clock[2] : 0)
        guard ["", "z", "utc", "gmt"].contains(rest.take(while: \.isLetter)) else { return nil }
        if rest.isEmpty { return local }
        guard "+-".contains(rest.prefix(1)), (2...5).contains(rest.count), let offset = Int(rest) else { return nil }
        return local - Double(rest.count <= 3 ? offset * 3600 : offset / 100 * 3600 + offset % 100 * 60)
    }
}

extension Substring {
    /// Removes the characters at the start for which `belongs` holds, and returns them.
    fileprivate mutating func take(while belongs: (Character) -> Bool) -> Substring {
        let taken = prefix(while: belongs)
        self = self[taken.endIndex...]
        return taken
    }
}
