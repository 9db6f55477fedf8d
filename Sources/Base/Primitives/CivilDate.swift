/// A day of the Gregorian calendar, by H. Hinnant's "chrono-compatible low-level date algorithms" (`days_from_civil` and
/// `civil_from_days`). For the years 0 to 9999 and a few more.
package struct CivilDate: Hashable, Sendable {
    package var year: Int64
    /// 1 to 12.
    package var month: Int64
    /// 1 to 31.
    package var day: Int64

    package init(year: Int64, month: Int64, day: Int64) {
        self.year = year
        self.month = month
        self.day = day
    }

    /// - Parameter days: since the first of January 1970; negative before it.
    package init(daysSince1970 days: Int64) {
        let shifted = days + Self.daysTo1970 + Self.daysPerEra
        let era = shifted / Self.daysPerEra
        let dayOfEra = shifted - era * Self.daysPerEra
        let yearOfEra = (dayOfEra - dayOfEra / 1460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9
        day = dayOfYear - (153 * monthFromMarch + 2) / 5 + 1
        year = yearOfEra + (era - 1) * 400 + (month <= 2 ? 1 : 0)
    }

    package var daysSince1970: Int64 {
        // The year begins in March, so that the leap day is its last. Adding an era keeps the dividend positive.
        let shifted = (month <= 2 ? year - 1 : year) + 400
        let era = shifted / 400
        let yearOfEra = shifted - era * 400
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        return (era - 1) * Self.daysPerEra + yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
            - Self.daysTo1970
    }

    /// Whether the date is valid, unlike the 30th of February.
    package var exists: Bool {
        (1...12).contains(month) && (1...31).contains(day) && CivilDate(daysSince1970: daysSince1970) == self
    }

    private static let daysPerEra: Int64 = 146_097
    /// The days from the first of March of the year 0 to 1970.
    private static let daysTo1970: Int64 = 719_468
}
